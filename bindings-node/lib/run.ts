// Functions that run while a lock is held.

import * as check from './arguments.js'
import { LockLostError } from './error.js'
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
  try {
    return check.finished('fn', await fn(guard))
  } finally {
    held.delete(guard)
    await guard[Symbol.asyncDispose]()
  }
}

/**
 * Returns whether the exception of a function only tells that its guard is lost.
 *
 * @internal
 */
export function isOfLoss(error: unknown, guard: Guard): boolean {
  return (error instanceof LockLostError || (error instanceof Error && error.name === 'AbortError')) && guard.isLost
}
