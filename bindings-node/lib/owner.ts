// The owner of a lock. All callers share one thread, so an owner is an async context.
//
// A socket or a timer inherits its context for good. So a context has its owner only while a call of `run` that encloses
// it is in use. A `run` inside a callback does not keep the enclosing one in use, or each handler of a backlog would pass
// the owner on to the next. A guard does, or a task that outlives its `run` would wait for its own lock.

import { AsyncLocalStorage } from 'node:async_hooks'

interface Owner {
  readonly id: number
  /** The calls of `run` or `asOwner` that enclose this context, the innermost last. */
  readonly scopes: readonly Scope[]
}

interface Scope {
  /** Counts its function while that runs, and its guards and waiting acquires. At 0, the scope has ended for good. */
  uses: number
  onEnd?: (() => void) | undefined
}

const owners = new AsyncLocalStorage<Owner>()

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
  return owners.run({ id: newOwner(), scopes: [{ uses: Infinity }] }, fn)
}

/**
 * Calls `fn` as the current owner, or as a new owner if there is none. `fn` must call `end`.
 *
 * @internal
 */
export function withOwner<T>(fn: (end: () => void) => T): T {
  const outer = liveOwner()
  // Leave out the scopes that have ended, or a chain of runs that start each other would grow forever.
  const enclosing = outer?.scopes.filter(isInUse) ?? []
  const scope: Scope = { uses: 0 }
  const end = use(scope)
  return owners.run({ id: outer?.id ?? newOwner(), scopes: [...enclosing, scope] }, fn, () => {
    end()
    // The guards that `fn` leaves behind now belong to its caller.
    if (isInUse(scope)) scope.onEnd ??= useInnermost(enclosing)
  })
}

/**
 * Keeps the owner of the current async context, if it has one, until the returned function is called.
 *
 * @internal
 */
export function retainOwner(): (() => void) | undefined {
  return useInnermost(owners.getStore()?.scopes)
}

function useInnermost(scopes: readonly Scope[] | undefined): (() => void) | undefined {
  const scope = scopes?.findLast(isInUse)
  return scope && use(scope)
}

/** Adds a use, and returns an idempotent function that removes it. */
function use(scope: Scope): () => void {
  let isUsed = true
  scope.uses++
  return () => {
    if (isUsed && --scope.uses === 0) scope.onEnd?.()
    isUsed = false
  }
}

function isInUse(scope: Scope): boolean {
  return scope.uses > 0
}

function liveOwner(): Owner | undefined {
  const owner = owners.getStore()
  return owner?.scopes.some(isInUse) ? owner : undefined
}

/**
 * Returns whether the current async context began inside an owner, even one that has ended.
 *
 * @internal
 */
export function beganInOwner(): boolean {
  return owners.getStore() !== undefined
}

/**
 * Returns the owner of the current async context.
 *
 * @internal
 */
export function currentOwner(): number | undefined {
  return liveOwner()?.id
}

/**
 * Makes an owner.
 *
 * @internal
 */
export function newOwner(): number {
  return ++latest
}
