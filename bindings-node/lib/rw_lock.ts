// A read/write lock: any number of readers, or one writer.

import type { RwLock as NativeRwLock } from '../native.cjs'
import { Mutex, type MutexOptions } from './mutex.js'
import type { Subject } from './span.js'
import { bindToThread } from './thread.js'

/** Options of {@link Client.rwLock}. */
export interface RwLockOptions {
  /**
   * The names of the nodes in the queue. All clients that share the lock must use the same scheme. `'curator'` works with
   * Curator's `InterProcessReadWriteLock`, `'kazoo'` with kazoo's `ReadLock` and `WriteLock`. For the default, see
   * {@link MutexOptions.scheme}.
   */
  scheme?: MutexOptions['scheme']
  /** The text that others see in its nodes, as {@link MutexOptions.identity}. */
  identity?: string | undefined
  /** Its label in metrics, as {@link MutexOptions.name}. */
  name?: string | undefined
}

/**
 * A read/write lock at a path. Made by {@link Client.rwLock}. Its two sides have all methods of a mutex.
 *
 * Served in order of arrival: a reader waits for the writers before it in the queue. Inside `write.run`, either side is
 * acquired again without waiting for other clients; these calls take turns, except for readers. Inside `read.run`, a reader joins
 * the lock, and a writer gets {@link WouldDeadlockError}. Inside {@link asOwner}, the same holds for any guard, without turns.
 *
 * @example
 * ```ts
 * const lock = client.rwLock('/locks/catalogue')
 * await using reading = await lock.read.acquire({ timeout: 5_000 })
 * ```
 */
export class RwLock {
  /** The side that any number of holders may share. */
  readonly read: Mutex

  /** The side that has one holder at a time, and no readers beside it. */
  readonly write: Mutex

  /** @internal */
  constructor(native: NativeRwLock, subject: Subject) {
    bindToThread(this, { path: subject.paths[0] })
    this.read = new Mutex(native.read(), { ...subject, kind: 'read_lock' })
    this.write = new Mutex(native.write(), { ...subject, kind: 'write_lock' })
  }
}
