// The running functions that the current code is a part of. Its `close()` must not wait for them.

import { AsyncLocalStorage } from 'node:async_hooks'

const scopes = new AsyncLocalStorage<number[]>()
let active = 0

/**
 * Calls `fn` as the function that was announced to the core with this owner.
 *
 * @internal
 */
export async function inFunctionScope<T>(owner: number, fn: () => T | PromiseLike<T>): Promise<T> {
  active++
  try {
    return await scopes.run([...enclosingFunctions(), owner], fn)
  } finally {
    // Before Node 24, an enabled storage slows down every promise of the thread.
    if (--active === 0) scopes.disable()
  }
}

/**
 * Returns the owners of the functions that the caller is inside of.
 *
 * @internal
 */
export function enclosingFunctions(): number[] {
  return scopes.getStore() ?? []
}
