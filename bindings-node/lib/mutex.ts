// A mutual exclusion lock: at most one holder among all clients of the ensemble, served in order of arrival.

import type { Lock as NativeLock } from '../native.cjs'
import { type AcquireOptions, acquireOptions } from './acquire_options.js'
import { advise, FOR_LOCKS } from './advice.js'
import * as check from './arguments.js'
import type { Duration } from './duration.js'
import type { Guard } from './guard.js'
import { type Queue, toQueue } from './inspect.js'
import { LockCalls } from './lock_calls.js'
import { call } from './op.js'
import { type CallOptions, callOptions } from './options.js'
import { runHolding } from './run.js'
import type { Subject } from './span.js'
import { WaitStats } from './stats.js'
import { bindToThread } from './thread.js'

/** Options of {@link Client.mutex}. */
export interface MutexOptions {
  /**
   * The names of the nodes in the queue. All clients that share the lock must use the same scheme. `'curator'` excludes
   * Curator's `InterProcessMutex` and go-zookeeper's `Lock`; `'kazoo'` excludes kazoo's `Lock`. By default the names are Curator's,
   * and an acquire that meets a node of kazoo rejects with {@link InvalidArgumentError}.
   */
  scheme?: 'curator' | 'kazoo' | undefined
  /**
   * The number of times in a row that tasks of this client may hand the lock to each other without any request, before
   * other clients get their turn. Guards that were handed over one after the other share the node and the **token**. With
   * `0`, the default, all waiters are served in the order of the server's queue.
   */
  handoff?: number | undefined
  /**
   * The time in milliseconds for which a released lock may stay with this client while no other client wants it, up to a day.
   * The next `acquire` then takes no request, and its guard has the same **token**. When another client queues, the lock is
   * released for it. With `0`, the default, a release is a release.
   */
  linger?: Duration | undefined
  /**
   * The text in its nodes, such as an address or a reason, which {@link Mutex.inspect} shows. Default:
   * {@link ConnectOptions.identity}. The lock is handed over and lingers only for mutexes with the same identity.
   */
  identity?: string | undefined
  /** Its label in metrics. Locks with the same name are counted together. */
  name?: string | undefined
}

/**
 * A mutual exclusion lock at a path. Made by {@link Client.mutex}. The sides of a {@link RwLock} are of this type too.
 *
 * Not reentrant: a second `acquire` waits until the first guard is released. See {@link ReentrantMutex} for a lock that is
 * reentrant, and {@link RwLock} for its sides.
 */
export class Mutex {
  readonly #calls: LockCalls

  /** @internal */
  constructor(native: NativeLock, subject: Subject) {
    bindToThread(this, { path: subject.paths[0] })
    this.#calls = new LockCalls(native, subject)
  }

  /**
   * Waits for the lock. One round trip if it is free. Keeps the process alive while it waits.
   *
   * A waiter that loses its session queues again with the next one, until the timeout.
   *
   * @param options - `timeout` in milliseconds, `signal`, and limits of the hold and of the queue: see {@link AcquireOptions}
   * @throws {@link AcquireTimeoutError} if the timeout passes first, also while no server can be reached, or too many callers wait;
   *   {@link WouldDeadlockError} if its own {@link asOwner | owner} holds the lock, or if it is called inside a {@link Mutex.run}
   *   that has lost this lock in an outage; {@link NotAuthorizedError}, {@link QuotaExceededError}, {@link SequenceExhaustedError},
   *   {@link ClosedError}, {@link InvalidArgumentError}; the signal's reason. In all of these cases nothing is held and no node is left
   *
   * @example
   * ```ts
   * await using guard = await mutex.acquire({ timeout: 5_000, signal })
   * await writeReport(guard.token, { signal: guard.signal })
   * ```
   */
  async acquire(options?: AcquireOptions): Promise<Guard> {
    return await this.#calls.acquire(acquireOptions(options))
  }

  /**
   * Waits for the lock, calls `fn` with the guard, and releases it when the result of `fn` is settled. The loss of
   * the lock does not end `fn`: pass `guard.signal` to what it calls.
   *
   * It rejects a generator, an Observable or a stream as the result, because that would do its work after the release. Await its
   * end in `fn`, or return `{ stream }` if reading needs no lock.
   *
   * Retry a lost lock outside `fn`. Inside, the lock may not be free yet, and a call for it then rejects with {@link
   * WouldDeadlockError}.
   *
   * @param fn - the function to call; its argument is the guard
   * @param options - the options of `acquire`
   * @returns the result of `fn`
   * @throws the exception of `fn`; otherwise the errors of `acquire`, and the {@link LockLostError} of {@link Guard.release}
   *
   * @example
   * ```ts
   * await mutex.run(async (guard) => writeReport(guard.token, { signal: guard.signal }), { timeout: 5_000 })
   * ```
   */
  async run<T>(fn: (guard: Guard) => T | PromiseLike<T>, options?: AcquireOptions): Promise<T> {
    check.callable('fn', fn)
    const checked = acquireOptions(options)
    return await runHolding(await this.#calls.acquire(checked), fn, checked)
  }

  /**
   * Acquires the lock if it is free.
   *
   * @param options - `timeout` in milliseconds, for the server's answer, by default a quarter of the session timeout, and
   *   `signal`
   * @returns `null` if the lock is certainly not free
   * @throws {@link ConnectionLostError} if the client cannot reconnect in time;
   *   {@link AcquireTimeoutError} if the server does not answer within the timeout; otherwise the errors of
   *   {@link Mutex.acquire}
   *
   * @example
   * ```ts
   * const guard = await mutex.tryAcquire()
   * if (!guard) return console.log('the lock is held by another process')
   * ```
   */
  async tryAcquire(options?: CallOptions): Promise<Guard | null> {
    return await this.#calls.tryAcquire(callOptions(options))
  }

  /**
   * Returns the holders and waiters of the lock, in order, with `warnings` if libraries are mixed that do not see each
   * other. Two round trips.
   *
   * @param options - `timeout` in milliseconds, and `signal`
   * @throws {@link AcquireTimeoutError}, {@link ConnectionLostError}, {@link NotAuthorizedError}, {@link ClosedError},
   *   {@link InvalidArgumentError}; the signal's reason
   *
   * @example
   * ```ts
   * const [first] = await mutex.inspect()
   * console.log(`held by ${first?.identity ?? 'nobody'}`)
   * ```
   */
  async inspect(options?: CallOptions): Promise<Queue> {
    return toQueue(await call(callOptions(options), (timeout) => this.#calls.native.inspect(timeout)))
  }

  /** Returns statistics of the waits for this lock, and of its holds. Costs no round trip. */
  stats(): WaitStats {
    return new WaitStats(this.#calls.native.stats())
  }
}

advise(Mutex, FOR_LOCKS)
