// Delays the errors that a close causes. Uncaught, they would end the process before the close has finished.

import * as timers from 'node:timers/promises'

import type { Pending } from '../native.cjs'
import { onAbort } from './abort.js'
import { AcquireTimeoutError, ClosedError } from './error.js'
import { enclosingFunctions } from './function_scope.js'
import type { Limits } from './options.js'

// Read now, before a test can fake them.
const { setImmediate } = timers
const { setTimeout, clearTimeout } = globalThis
/**
 * Node fires a longer timer at once.
 *
 * @internal
 */
export const LONGEST_TIMER = 2 ** 31 - 1
const closes = new Set<Promise<unknown>>()

/**
 * Tracks a close until it has settled, and the program's handlers of it have run.
 *
 * @internal
 */
export function trackClose(pending: Pending<void>): void {
  const handled: Promise<unknown> = Promise.allSettled([pending])
    .then(() => setImmediate())
    .then(() => closes.delete(handled))
  closes.add(handled)
}

/**
 * Returns whether a close is in progress on this thread.
 *
 * @internal
 */
export function isClosing(): boolean {
  return closes.size > 0
}

/**
 * Throws `error`. A `ClosedError` waits for the closes in progress, except in a function that they may be waiting for. The wait ends
 * with the reason of the call's signal, or with a timeout at its deadline: those are the errors that the caller has to expect anyway.
 *
 * @internal
 */
export async function throwAfterClose(error: unknown, { deadline, signal }: Limits, hasRun = false): Promise<never> {
  if (!(error instanceof ClosedError) || !isClosing() || enclosingFunctions().length > 0) throw error
  signal?.throwIfAborted()
  const remaining = Math.max(0, (deadline ?? Infinity) - performance.now())
  const { promise, resolve } = Promise.withResolvers<boolean>()
  void Promise.all(closes).then(() => resolve(false))
  const timer = remaining <= LONGEST_TIMER ? setTimeout(resolve, remaining, true) : undefined
  const unsubscribe = signal && onAbort(signal, () => resolve(false))
  const hasTimedOut = await promise
  clearTimeout(timer)
  unsubscribe?.()
  signal?.throwIfAborted()
  // A timeout would claim that the caller's function has not run.
  if (!hasTimedOut || hasRun) throw error
  throw new AcquireTimeoutError(`timed out: ${error.message}`, { cause: error })
}
