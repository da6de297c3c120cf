// Tells a function that was stopped from one that has failed.

import { ClosedError, LockLostError } from './error.js'

/**
 * Returns whether an error only reports a loss, a close or an abort, possibly wrapped.
 *
 * @internal
 */
export function isInterruption(thrown: unknown, signal?: AbortSignal): boolean {
  const matches = (error: unknown, wrappers: unknown[]): boolean => {
    if (error instanceof LockLostError || error instanceof ClosedError) return true
    if (signal?.aborted && error === signal.reason) return true
    if (typeof error !== 'object' || error === null || wrappers.includes(error)) return false
    // By shape, because Node's own errors belong to another realm under Jest.
    const { name, cause, errors } = error as Partial<AggregateError>
    const wrapped = Array.isArray(errors) && errors.length > 0 ? errors : [cause]
    return name === 'AbortError' || wrapped.every((inner) => matches(inner, [...wrappers, error]))
  }
  return matches(thrown, [])
}
