// A semaphore: a number of permits that all clients share.

import type { Lock as NativeLock } from '../native.cjs'
import { type AcquireOptions, acquireOptions } from './acquire_options.js'
import { advise, FOR_LOCKS } from './advice.js'
import * as check from './arguments.js'
import type { Guard } from './guard.js'
import { type Queue, toQueue } from './inspect.js'
import { LockCalls } from './lock_calls.js'
import { call } from './op.js'
import { type CallOptions, callOptions, type PermitOptions, permitCount, permitOptions } from './options.js'
import { runHolding } from './run.js'
import type { Subject } from './span.js'
import { WaitStats } from './stats.js'
import { bindToThread } from './thread.js'

/** Options of {@link Client.semaphore}. */
export interface SemaphoreOptions {
  /**
   * The number of permits. No caller takes permits beyond its own number, so a deploy can change it. Callers with different
   * numbers are served strictly in order, and log a warning.
   */
  permits: number
  /** The text that others see in its nodes, as {@link MutexOptions.identity}. */
  identity?: string | undefined
  /** Its label in metrics, as {@link MutexOptions.name}. */
  name?: string | undefined
}

/**
 * A semaphore at a path. Made by {@link Client.semaphore}.
 *
 * Callers wait in order of arrival. A waiter for many permits is never delayed by later waiters for few. Works with
 * Curator's `InterProcessSemaphoreV2`.
 */
export class Semaphore {
  readonly #calls: LockCalls

  /** @internal */
  constructor(native: NativeLock, subject: Subject) {
    bindToThread(this, { path: subject.paths[0] })
    this.#calls = new LockCalls(native, subject, false)
  }

  /**
   * Waits for permits. The guard releases all of them at once. Keeps the process alive while it waits.
   *
   * @param options - `permits` (default 1, at most 500), and the options of {@link Mutex.acquire}
   * @throws {@link InvalidArgumentError} if the semaphore does not have so many permits; otherwise the errors of
   *   {@link Mutex.acquire}
   *
   * @example
   * ```ts
   * await using slots = await semaphore.acquire({ permits: 2, timeout: 5_000 })
   * ```
   */
  async acquire(options?: AcquireOptions & PermitOptions): Promise<Guard> {
    return await this.#calls.acquire(acquireOptions(options, 'permits'), permitCount(options))
  }

  /**
   * Waits for permits, calls `fn` with the guard, and releases them when the result of `fn` is settled. See {@link Mutex.run}.
   *
   * @param fn - the function to call; its argument is the guard
   * @param options - the options of `acquire`
   * @returns the result of `fn`
   * @throws the exception of `fn`; otherwise the errors of `acquire`, and the {@link LockLostError} of {@link Guard.release}
   */
  async run<T>(fn: (guard: Guard) => T | PromiseLike<T>, options?: AcquireOptions & PermitOptions): Promise<T> {
    check.callable('fn', fn)
    const checked = acquireOptions(options, 'permits')
    return await runHolding(await this.#calls.acquire(checked, permitCount(options)), fn, checked)
  }

  /**
   * Acquires permits if they are free and no other client waits for permits. Of a crowd that tries at once, as many succeed
   * as there are permits. See {@link Mutex.tryAcquire}.
   *
   * @param options - `permits` (default 1, at most 500), `timeout` in milliseconds, for the server's answer, and `signal`
   * @returns `null` if the permits are not free
   * @throws {@link InvalidArgumentError} if the semaphore does not have so many permits; otherwise the errors of
   *   {@link Mutex.tryAcquire}
   */
  async tryAcquire(options?: PermitOptions): Promise<Guard | null> {
    const { permits, ...rest } = permitOptions(options)
    return await this.#calls.tryAcquire(rest, permits)
  }

  /**
   * Returns the holders of permits, one entry for each permit, and after them the clients that wait. Its `warnings` tell if
   * Curator or zkcoord 0.3 has stored another number of permits.
   *
   * @param options - `timeout` in milliseconds, and `signal`
   * @throws the errors of {@link Mutex.inspect}
   *
   * @example
   * ```ts
   * const holders = (await semaphore.inspect()).filter((contender) => contender.role === 'holder')
   * ```
   */
  async inspect(options?: CallOptions): Promise<Queue> {
    return toQueue(await call(callOptions(options), (timeout) => this.#calls.native.inspect(timeout)))
  }

  /** Returns statistics of the waits for permits, and of the holds. Costs no round trip. */
  stats(): WaitStats {
    return new WaitStats(this.#calls.native.stats())
  }
}

advise(Semaphore, FOR_LOCKS)
