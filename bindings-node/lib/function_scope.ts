// The running functions that the current code is a part of. During a close, only nested code may still take a lock.

import { AsyncLocalStorage } from 'node:async_hooks'

const scopes = new AsyncLocalStorage<number[]>()
const active = new Set<number>()

/**
 * Calls `fn` as the function that was announced to the core with this owner.
 *
 * @internal
 */
export async function inFunctionScope<T>(owner: number, fn: () => T | PromiseLike<T>): Promise<T> {
  active.add(owner)
  try {
    return await scopes.run([...enclosingFunctions(), owner], fn)
  } finally {
    active.delete(owner)
    // Before Node 24, an enabled storage slows down every promise of the thread.
    if (active.size === 0) scopes.disable()
  }
}

/**
 * Returns the owners of the functions that the caller is inside of.
 *
 * @internal
 */
export function enclosingFunctions(): number[] {
  // A timer inherits the scope of a function that may have ended, so the list could grow forever.
  return scopes.getStore()?.filter((owner) => active.has(owner)) ?? []
}
