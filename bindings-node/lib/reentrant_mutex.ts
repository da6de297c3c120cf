// A mutex that its owner may acquire several times.

import type { Lock as NativeLock } from '../native.cjs'
import { type AcquireOptions, acquireOptions } from './acquire_options.js'
import { advise, FOR_LOCKS } from './advice.js'
import * as check from './arguments.js'
import type { Guard } from './guard.js'
import { type Queue, toQueue } from './inspect.js'
import { LockCalls } from './lock_calls.js'
import type { MutexOptions } from './mutex.js'
import { call } from './op.js'
import { type CallOptions, callOptions } from './options.js'
import { runHolding } from './run.js'
import type { Subject } from './span.js'
import { WaitStats } from './stats.js'
import { bindToThread } from './thread.js'

/** Options of {@link Client.reentrantMutex}. */
export interface ReentrantMutexOptions {
  /** The names of the nodes in the queue, as {@link MutexOptions.scheme}. */
  scheme?: MutexOptions['scheme']
  /** The text that others see in its nodes, as {@link MutexOptions.identity}. */
  identity?: string | undefined
  /** Its label in metrics, as {@link MutexOptions.name}. */
  name?: string | undefined
}

/**
 * A mutual exclusion lock that its owner may acquire several times. Made by {@link Client.reentrantMutex}. Other clients
 * see it as a {@link Mutex} on the same path.
 *
 * Inside {@link ReentrantMutex.run}, the lock is acquired again without any request, through any object of the same client. These
 * nested calls take turns, so that concurrent tasks still exclude each other. Inside {@link asOwner}, all calls share the lock at
 * once. All guards of an owner share one node and one token, and the lock is released with the last of them.
 *
 * Re-entering a lost lock rejects with {@link LockLostError}. Outside its `run`, an owner that knows of the loss queues again.
 */
export class ReentrantMutex {
  readonly #calls: LockCalls

  /** @internal */
  constructor(native: NativeLock, subject: Subject) {
    bindToThread(this, { path: subject.paths[0] })
    this.#calls = new LockCalls(native, subject)
  }

  /**
   * Waits for the lock, calls `fn` with the guard, and releases the lock when the result of `fn` is settled. Until then, the
   * calls for this lock that start inside `fn` share it, one at a time.
   *
   * @param fn - the function to call; its argument is the guard
   * @param options - the options of `acquire`
   * @returns the result of `fn`
   * @throws the exception of `fn`; {@link WouldDeadlockError} if the owner holds the lock in another way; otherwise the
   *   errors of {@link Mutex.run}
   *
   * @example
   * ```ts
   * const save = () => lock.run(async (guard) => write(guard.token))
   * await lock.run(async () => {
   *   await save()   // does not wait: the owner already holds the lock
   * })
   * ```
   */
  async run<T>(fn: (guard: Guard) => T | PromiseLike<T>, options?: AcquireOptions): Promise<T> {
    check.callable('fn', fn)
    const checked = acquireOptions(options)
    return await runHolding(await this.#calls.acquire(checked), fn, checked)
  }

  /**
   * Waits for the lock, as {@link Mutex.acquire} does, or shares that of an enclosing {@link ReentrantMutex.run}. **Outside of
   * {@link asOwner}, a second `acquire` waits until the first guard is released.**
   *
   * @param options - as for {@link Mutex.acquire}; a lock that is acquired again is not limited by `maxWaiters`
   * @throws {@link WouldDeadlockError} if the owner holds the lock in another way; otherwise the errors of
   *   {@link Mutex.acquire}
   */
  async acquire(options?: AcquireOptions): Promise<Guard> {
    return await this.#calls.acquire(acquireOptions(options))
  }

  /**
   * Acquires the lock if it is free or the owner holds it. See {@link Mutex.tryAcquire}.
   *
   * @param options - `timeout` in milliseconds, for the server's answer, and `signal`
   * @returns `null` if another owner holds the lock
   * @throws the errors of {@link Mutex.tryAcquire}
   */
  async tryAcquire(options?: CallOptions): Promise<Guard | null> {
    return await this.#calls.tryAcquire(callOptions(options))
  }

  /**
   * Returns the holders and waiters of the lock. See {@link Mutex.inspect}.
   *
   * @param options - `timeout` in milliseconds, and `signal`
   * @throws the errors of {@link Mutex.inspect}
   */
  async inspect(options?: CallOptions): Promise<Queue> {
    return toQueue(await call(callOptions(options), (timeout) => this.#calls.native.inspect(timeout)))
  }

  /** Returns statistics of the waits and holds; each guard counts separately. Costs no round trip. */
  stats(): WaitStats {
    return new WaitStats(this.#calls.native.stats())
  }
}

advise(ReentrantMutex, FOR_LOCKS)
