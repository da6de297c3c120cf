// Functions that run while a lock is held.

import * as check from './arguments.js'
import type { Guard } from './guard.js'

/** The guards of running functions. A function that never ends holds its lock, although nothing else refers to its guard. */
const held = new Set<Guard>()

/**
 * Calls `fn` with the guard, and releases the lock when the result of `fn` is settled.
 *
 * @internal
 */
export async function runHolding<T>(guard: Guard, fn: (guard: Guard) => T | PromiseLike<T>): Promise<T> {
  held.add(guard)
  let hasFailed = false
  try {
    return check.finished('fn', await fn(guard))
  } catch (error) {
    hasFailed = true
    throw error
  } finally {
    held.delete(guard)
    const released = guard[Symbol.asyncDispose]()
    // The core logs a failed release, which must not hide the function's error.
    await (hasFailed ? released.catch(() => {}) : released)
  }
}
