// The owner of a lock. All callers share one thread, so an owner is an async context.
//
// A socket or a timer inherits its context for good. So a context belongs to an owner only while one of its scopes is in use. Each
// `run` has its own scope, or else handlers that overlap would keep the scope of their socket in use forever.

import { AsyncLocalStorage } from 'node:async_hooks'

/** One call of `asOwner` or `run`. Nested scopes have the same owner. */
interface Scope {
  readonly owner: number
  /** Counts its own function, and the guards and waiting acquires that began within it. */
  uses: number
}

const scopes = new AsyncLocalStorage<readonly Scope[]>()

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
  return scopes.run([{ owner: newOwner(), uses: Infinity }], fn)
}

/**
 * Calls `fn` in a new scope of the current owner, or of a new owner if there is none. `fn` must call `end`.
 *
 * @internal
 */
export function inOwnerScope<T>(fn: (end: () => void) => T): T {
  const scope = { owner: currentOwner() ?? newOwner(), uses: 0 }
  return scopes.run([...scopesInUse(), scope], fn, use([scope]))
}

/**
 * Keeps the owner of the current async context until the returned function is called.
 *
 * @internal
 */
export function retainOwner(): () => void {
  return use(scopesInUse())
}

/** Adds a use to each scope, and returns an idempotent function that removes it. */
function use(used: Scope[]): () => void {
  for (const scope of used) scope.uses++
  return () => {
    for (const scope of used.splice(0)) scope.uses--
  }
}

function scopesInUse(): Scope[] {
  return scopes.getStore()?.filter((scope) => scope.uses > 0) ?? []
}

/**
 * Returns the owner of the current async context.
 *
 * @internal
 */
export function currentOwner(): number | undefined {
  return scopes.getStore()?.find((scope) => scope.uses > 0)?.owner
}

/**
 * Makes an owner.
 *
 * @internal
 */
export function newOwner(): number {
  return ++latest
}
