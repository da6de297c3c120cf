// A call of the native addon as a promise, and its outcome as a value or an exception.

import type { Failure, Outcome, Pending } from '../native.cjs'
import native from '../native.cjs'
import { onAbort } from './abort.js'
import { isClosing, throwAfterClose } from './closing.js'
import { argumentError, errorClasses, InternalError, InvalidArgumentError, type ZkcoordError } from './error.js'
import type { CheckedCallOptions, Limits } from './options.js'

/**
 * Starts a native call that takes a timeout, and waits for it.
 *
 * @internal
 */
export function call<T>(options: CheckedCallOptions, start: (timeout: number | undefined) => Pending<T>): Promise<T> {
  return settle(() => start(options.timeout), options)
}

/**
 * Starts a native call and waits for it. If the signal aborts, the native call is cancelled and the promise rejects with
 * the signal's reason. If the call succeeds at the moment of the abort, `undo` reverts it first. For a call that is not
 * cancellable, the signal only ends the delay of a `ClosedError`.
 *
 * @internal
 */
export async function settle<T>(
  start: () => Pending<T>,
  limits: Limits & { isCancellable?: false },
  undo?: (value: T) => unknown,
): Promise<T> {
  const signal = limits.isCancellable === false ? undefined : limits.signal
  signal?.throwIfAborted()
  const beganDuringClose = isClosing()
  const pending = start()
  const unsubscribe = signal && onAbort(signal, () => cancel(pending))
  const outcome = await pending
  unsubscribe?.()
  if (signal?.aborted) {
    if ('value' in outcome) await undo?.(outcome.value)
    throw signal.reason
  }
  if ('value' in outcome) return outcome.value
  const error = toError(outcome, settle)
  if (beganDuringClose) await throwAfterClose(error, limits)
  throw error
}

/**
 * Waits for a native call that goes on in the background if the signal aborts: the promise then rejects with the signal's reason, and the
 * call is not cancelled.
 *
 * @internal
 */
export async function settleOrLeave<T>(pending: Pending<T>, signal: AbortSignal | undefined): Promise<T> {
  signal?.throwIfAborted()
  const { promise: aborted, resolve } = Promise.withResolvers<undefined>()
  const unsubscribe = signal && onAbort(signal, () => resolve(undefined))
  const outcome = await Promise.race([pending, aborted])
  unsubscribe?.()
  if (!outcome) throw signal?.reason
  if ('value' in outcome) return outcome.value
  throw toError(outcome, settleOrLeave)
}

/**
 * Cancels a native call, unless it is done.
 *
 * @internal
 */
export function cancel(pending: Pending<unknown>): void {
  if (pending.number !== undefined) native.cancel(pending.number)
}

/**
 * Returns the value of an outcome, or throws its error.
 *
 * @internal
 */
export function unwrap<T>(outcome: Outcome<T>): T {
  if ('value' in outcome) return outcome.value
  throw toError(outcome, unwrap)
}

/** @internal */
export function throwIfFailed(failure: Failure | null): void {
  if (failure) throw toError(failure, throwIfFailed)
}

const byCode = new Map<string, (typeof errorClasses)[number]>(errorClasses.map((Class) => [new Class().code, Class]))

/**
 * Makes an error whose stack begins with the caller of `hidden`, without the frames of this package above it.
 *
 * @internal
 */
export function toError(failure: Failure, hidden: (...args: never) => unknown): ZkcoordError {
  const error = ofClass(failure)
  Error.captureStackTrace(error, hidden)
  return error
}

function ofClass({ code, message, argument, unreachable = false, retryAfter }: Failure): ZkcoordError {
  const Class = byCode.get(code)
  if (!Class) return new InternalError(`unknown code ${code}: ${message}`)
  if (code === 'ERR_ZKCOORD_TIMEOUT')
    return Object.assign(new Class(message), { unreachable }, retryAfter && { retryAfter })
  return Class === InvalidArgumentError ? argumentError(message, argument) : new Class(message)
}
