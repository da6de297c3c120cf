// Calls of the locks that belong to an owner: reentrant mutexes, and the sides of read/write locks.

import type { Guard } from './guard.js'
import type { Limits } from './options.js'
import { withOwner } from './owner.js'
import { runHolding } from './run.js'

/**
 * Acquires a lock and calls `fn` under it, as the current owner or else as a new one.
 *
 * @internal
 */
export function runOwned<T>(
  acquire: () => Promise<Guard>,
  fn: (guard: Guard) => T | PromiseLike<T>,
  limits: Limits,
): Promise<T> {
  return withOwner(async (end) => {
    // The scope ends before the release, so that callbacks during that round trip do not share the owner.
    const work = async (guard: Guard) => {
      try {
        return await fn(guard)
      } finally {
        end()
      }
    }
    try {
      return await runHolding(await acquire(), work, limits)
    } finally {
      end()
    }
  })
}
