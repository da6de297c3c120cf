// The running functions that the current code is a part of. During a close, only nested code may still take a lock.

import { AsyncLocalStorage, executionAsyncResource } from 'node:async_hooks'
import { types } from 'node:util'
import native from '../native.cjs'
import { currentOwner } from './owner.js'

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

/**
 * Makes a native call that may see or listen for a loss, and tells the core which code makes it.
 *
 * @internal
 */
export function asCaller<T>(call: () => T): T {
  const owners = isInCallback() ? [] : enclosingFunctions()
  const owner = currentOwner()
  return native.within(owner === undefined ? owners : [...owners, owner], call)
}

/** A timer or a server inherits the scope of the function that has started it. But its callback may be a health check. */
function isInCallback(): boolean {
  const resource: object | undefined = executionAsyncResource()
  // The rest of an async function runs with its promise as the resource, or with an empty object.
  return resource !== undefined && !types.isPromise(resource) && resource.constructor?.name !== 'Object'
}
