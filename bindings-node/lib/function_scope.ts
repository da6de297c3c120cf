// The running functions that the current code is a part of. During a close, only nested code may still take a lock.

import { AsyncLocalStorage } from 'node:async_hooks'

const scopes = new AsyncLocalStorage<number[]>()
const active = new Set<number>()

/**
 * Calls `fn` as the function that was announced to the core with this scope id.
 *
 * @internal
 */
export async function inFunctionScope<T>(scope: number, fn: () => T | PromiseLike<T>): Promise<T> {
  active.add(scope)
  try {
    return await scopes.run([...enclosingFunctions(), scope], fn)
  } finally {
    active.delete(scope)
  }
}

/**
 * Returns the scope ids of the functions that the caller is inside of.
 *
 * @internal
 */
export function enclosingFunctions(): number[] {
  // A timer inherits the scope of a function that may have ended, so the list could grow forever.
  return scopes.getStore()?.filter((scope) => active.has(scope)) ?? []
}
