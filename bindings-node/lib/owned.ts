// Calls of the locks that belong to an owner: reentrant mutexes, and the sides of read/write locks.

import { Guard } from './guard.js'
import type { Limits } from './options.js'
import { retainOwner, withOwner } from './owner.js'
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

/**
 * Keeps the current owner while an acquire waits, and then until its guard is released.
 *
 * @internal
 */
export function keepingOwner<G extends Guard | null>(acquiring: Promise<G>): Promise<G> {
  const end = retainOwner()
  if (!end) return acquiring
  // Use one chain, because the stack of an error ends at a promise that has two reactions.
  return acquiring.then(
    (guard) => {
      if (guard) Guard.onEnd(guard, end)
      else end()
      return guard
    },
    (error: unknown) => {
      end()
      throw error
    },
  )
}
