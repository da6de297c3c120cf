// Several mutexes acquired as one: all or none.

import type { Lock as NativeLock } from '../native.cjs'
import { type AcquireOptions, acquireOptions } from './acquire_options.js'
import { advise, FOR_LOCKS } from './advice.js'
import * as check from './arguments.js'
import type { Guard } from './guard.js'
import { LockCalls } from './lock_calls.js'
import type { MutexOptions } from './mutex.js'
import { type CallOptions, callOptions } from './options.js'
import { runHolding } from './run.js'
import type { Subject } from './span.js'
import { WaitStats } from './stats.js'
import { bindToThread } from './thread.js'

/** Options of {@link Client.multiMutex}. */
export interface MultiMutexOptions {
  /** The names of the nodes in the queues, as {@link MutexOptions.scheme}. */
  scheme?: MutexOptions['scheme']
  /** The text that others see in its nodes, as {@link MutexOptions.identity}. */
  identity?: string | undefined
  /** Its label in metrics, as {@link MutexOptions.name}. */
  name?: string | undefined
}

/**
 * Several mutexes acquired as one. Made by {@link Client.multiMutex}.
 *
 * Use it instead of `Promise.all` over several mutexes, which would leave one lock held if acquiring another failed.
 *
 * Its guard holds all of them and is lost as soon as one of them is lost. Fence each resource with
 * {@link Guard.tokenOf} its own path. On each path it excludes every other lock on that path. All clients acquire the paths in sorted order, so they do not
 * deadlock.
 */
export class MultiMutex {
  readonly #calls: LockCalls

  /** @internal */
  constructor(native: NativeLock, paths: string[], subject: Subject) {
    bindToThread(this, { paths })
    this.#calls = new LockCalls(native, subject)
  }

  /**
   * Waits for all the locks, under one timeout. See {@link Mutex.acquire}.
   *
   * @param options - as for {@link Mutex.acquire}
   * @throws the errors of {@link Mutex.acquire}
   */
  async acquire(options?: AcquireOptions): Promise<Guard> {
    return await this.#calls.acquire(acquireOptions(options))
  }

  /**
   * Waits for all the locks, calls `fn` with the guard, and releases them when the result of `fn` is settled. See {@link Mutex.run}.
   *
   * @param fn - the function to call; its argument is the guard
   * @param options - the options of `acquire`
   * @returns the result of `fn`
   * @throws the exception of `fn`; otherwise the errors of `acquire`, and the {@link LockLostError} of {@link Guard.release}
   */
  async run<T>(fn: (guard: Guard) => T | PromiseLike<T>, options?: AcquireOptions): Promise<T> {
    check.callable('fn', fn)
    const checked = acquireOptions(options)
    return await runHolding(await this.#calls.acquire(checked), fn, checked)
  }

  /**
   * Acquires all the locks if all are free. See {@link Mutex.tryAcquire}.
   *
   * @param options - `timeout` in milliseconds, for the server's answer, and `signal`
   * @returns `null` if one of the locks is not free
   * @throws the errors of {@link Mutex.tryAcquire}
   */
  async tryAcquire(options?: CallOptions): Promise<Guard | null> {
    return await this.#calls.tryAcquire(callOptions(options))
  }

  /** Returns statistics of the waits for all the locks, and of the holds. Costs no round trip. */
  stats(): WaitStats {
    return new WaitStats(this.#calls.native.stats())
  }
}

advise(MultiMutex, FOR_LOCKS)
