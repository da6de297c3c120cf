// The options of waiting for a lock.

import type { AcquireOptions as NativeOptions } from '../native.cjs'
import * as check from './arguments.js'
import type { Duration } from './duration.js'
import { type CallOptions, type CheckedCallOptions, callOptions } from './options.js'

/** Options of acquiring a lock, the same for all locks. */
export interface AcquireOptions extends CallOptions {
  /**
   * The time in milliseconds after which the lock is given up although it was not released, as by {@link Guard.maxHold}. It starts
   * when the lock is acquired. Without it, or with `Infinity`, there is no limit.
   */
  maxHold?: Duration | undefined
  /**
   * The number of callers that may wait for the lock already. With more of them, the call fails at once with an
   * {@link AcquireTimeoutError}. Holders do not count: with `0` the call waits only as the next in line. For several locks, this
   * applies to the queue of each. Without it there is no limit.
   */
  maxWaiters?: number | undefined
  /**
   * Called with the position in the queue if the call has to wait, and again when another position is known; `1` is the next in
   * line. It does not poll, so a call that has many before it does not learn of each step. Not called any more when the call has
   * settled. With more than 100 waiters ahead, the reported position may be too high.
   */
  onQueued?: ((position: number) => void) | undefined
}

/** @internal */
export interface CheckedAcquireOptions extends CheckedCallOptions {
  /** Missing if there are none, which saves the addon reading them. */
  native: NativeOptions | undefined
  onQueued: ((position: number) => void) | undefined
}

/**
 * Checks the options of waiting for a lock; options named in `more` are allowed too and left to the caller to check.
 *
 * @internal
 */
export function acquireOptions<T extends AcquireOptions>(
  given: T | undefined,
  ...more: (keyof T & string)[]
): CheckedAcquireOptions {
  const { timeout, deadline, signal } = callOptions(given, 'maxHold', 'maxWaiters', 'onQueued', ...more)
  const { maxWaiters, onQueued } = given ?? {}
  const maxHold = check.milliseconds('maxHold', given?.maxHold)
  let native: NativeOptions | undefined
  if (maxHold !== undefined) native = { maxHold }
  if (maxWaiters !== undefined) native = { ...native, maxWaiters: check.uint32('maxWaiters', maxWaiters) }
  if (onQueued !== undefined) check.callable('onQueued', onQueued)
  return { timeout, deadline, signal, native, onQueued }
}
