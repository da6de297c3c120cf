// The owner of a lock. All callers share one thread, so an owner is an async context.
//
// A socket or a timer inherits its context for good. So a context has its owner only in two cases:
//
// 1. A call of `run` that encloses the context is still open. Other calls of `run` do not count, or each handler of a backlog
//    would pass the owner on to the next.
// 2. A guard or a waiting acquire of the owner has outlived all calls of `run` that enclose it. Otherwise a task that outlives
//    its `run` would wait for its own lock.

import { AsyncLocalStorage } from 'node:async_hooks'

interface Owner {
  readonly id: number
  /** Its guards and waiting acquires. */
  readonly uses: Set<{ readonly context: Context }>
}

interface Context {
  readonly owner: Owner
  /** The calls of `run` or `asOwner` that enclose this context. */
  readonly scopes: readonly { isOpen: boolean }[]
}

const contexts = new AsyncLocalStorage<Context>()

/** Each thread counts for itself, because clients are not shared between threads. */
let latest = 0

/**
 * Calls `fn` as a new owner of locks, and returns the result of `fn`. The owner is an async context: it includes
 * everything that `fn` starts, such as promises, timers and callbacks. Within it,
 *
 * - the owner of a {@link ReentrantMutex} acquires it again at once;
 * - the owner of a side of a {@link RwLock} acquires that side again at once, and while it holds the write side also the
 *   read side, at the same place in the queue. An `acquire` of the write side while it only holds the read side rejects
 *   with {@link WouldDeadlockError};
 * - an `acquire` of a {@link Mutex} or {@link MultiMutex} on a path that the owner holds in one of these ways rejects with
 *   {@link WouldDeadlockError}.
 *
 * Tasks that run concurrently within one `fn` are one owner and do not exclude each other. Call `asOwner` again for each
 * task that should be an owner by itself. Outside of `asOwner`, each call is an owner by itself.
 *
 * @returns the result of `fn`
 * @throws the exception of `fn`
 *
 * @example
 * ```ts
 * await asOwner(async () => {
 *   const writing = await lock.write.acquire()
 *   await change()
 *   await using reading = await lock.read.acquire()   // no other writer gets in between
 *   await writing.release()
 *   await report()
 * })
 * ```
 */
export function asOwner<T>(fn: () => T): T {
  return contexts.run({ owner: { id: newOwner(), uses: new Set() }, scopes: [{ isOpen: true }] }, fn)
}

/**
 * Calls `fn` as the current owner, or as a new owner if there is none. `fn` must call `end`.
 *
 * @internal
 */
export function withOwner<T>(fn: (end: () => void) => T): T {
  const outer = ownedContext()
  const scope = { isOpen: true }
  // Leave out the scopes that have ended, or a chain of runs that start each other would grow forever.
  const scopes = [...(outer?.scopes.filter(({ isOpen }) => isOpen) ?? []), scope]
  return contexts.run({ owner: outer?.owner ?? { id: newOwner(), uses: new Set() }, scopes }, fn, () => {
    scope.isOpen = false
  })
}

/**
 * Keeps the owner of the current async context, if it has one, until the returned function is called.
 *
 * @internal
 */
export function retainOwner(): (() => void) | undefined {
  const context = ownedContext()
  if (!context) return undefined
  const use = { context }
  context.owner.uses.add(use)
  return () => context.owner.uses.delete(use)
}

/** Returns the current context, unless its owner has ended for it. */
function ownedContext(): Context | undefined {
  const context = contexts.getStore()
  if (!context || isInOpenScope(context)) return context
  for (const use of context.owner.uses) if (!isInOpenScope(use.context)) return context
  return undefined
}

function isInOpenScope({ scopes }: Context): boolean {
  return scopes.some(({ isOpen }) => isOpen)
}

/**
 * Returns whether the current async context began inside an owner, even one that has ended.
 *
 * @internal
 */
export function beganInOwner(): boolean {
  return contexts.getStore() !== undefined
}

/**
 * Returns the owner of the current async context.
 *
 * @internal
 */
export function currentOwner(): number | undefined {
  return ownedContext()?.owner.id
}

/**
 * Makes an owner.
 *
 * @internal
 */
export function newOwner(): number {
  return ++latest
}
