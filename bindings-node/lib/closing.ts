// Delays the errors that a close causes. Uncaught, they would end the process before the close has finished.

import * as timers from 'node:timers/promises'

import { ClosedError } from './error.js'
import { enclosingFunctions } from './function_scope.js'

// Read now, before a test can fake it.
const { setImmediate } = timers
const closes = new Set<Promise<unknown>>()

/**
 * Tracks a close until it has settled, and the program's handlers of it have run.
 *
 * @internal
 */
export function trackClose(pending: PromiseLike<unknown>): void {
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
 * Throws `error`. A `ClosedError` waits for the closes in progress, except in a function that they may be waiting for.
 *
 * @internal
 */
export async function throwAfterClose(error: unknown): Promise<never> {
  if (error instanceof ClosedError && enclosingFunctions().length === 0) await Promise.all(closes)
  throw error
}
