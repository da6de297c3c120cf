// Web Locks (https://w3c.github.io/web-locks/), shared by all clients of the ensemble. Each name is a read/write lock.

import type { Client as NativeClient } from '../native.cjs'
import { type AcquireOptions, acquireOptions } from './acquire_options.js'
import * as check from './arguments.js'
import type { Duration } from './duration.js'
import type { Guard } from './guard.js'
import { formatSession } from './json.js'
import { LockCalls } from './lock_calls.js'
import { call, unwrap } from './op.js'
import { type CallOptions, callOptions } from './options.js'
import { runHolding } from './run.js'
import type { Tracing } from './span.js'
import { bindToThread } from './thread.js'

/** `'exclusive'`: one holder alone. `'shared'`: any number of holders that all want it shared. */
export type LockMode = 'exclusive' | 'shared'

/**
 * Options of {@link LockManager.request}. `maxHold`, `maxWaiters` and `onQueued` are additions to Web Locks; with
 * `ifAvailable`, which never waits in the queue, the last two have no effect.
 */
export interface LockOptions extends AcquireOptions {
  /** The mode of the lock. Default `'exclusive'`. */
  mode?: LockMode | undefined
  /** With `true`, calls back with `null` if the lock is not free, instead of waiting. Not together with `signal`. */
  ifAvailable?: boolean | undefined
  /** Cancels the request while it waits; it rejects with the signal's `reason`. Has no effect on a held lock. */
  signal?: AbortSignal | undefined
  /**
   * The maximum wait for the lock in milliseconds; with `ifAvailable`, for the server's answer. An addition to Web Locks.
   */
  timeout?: Duration | undefined
  /** Not supported, because it would make tokens meaningless. `true` rejects with a `NotSupportedError`. */
  steal?: boolean | undefined
}

/** A lock that is held while the callback that receives it runs. */
export interface Lock {
  readonly name: string
  readonly mode: LockMode
  /** The fencing token, as {@link Guard.token}. An addition to Web Locks. */
  readonly token: bigint
  /** Aborts with a {@link LockLostError} when the lock is lost, as {@link Guard.signal}. An addition to Web Locks. */
  readonly signal: AbortSignal
}

/** A holder of a lock, or a waiter for it. */
export interface LockInfo {
  readonly name: string
  readonly mode: LockMode
  /** The id of its session, in hexadecimal as in ZooKeeper's own tools. */
  readonly clientId: string
  /** The text by which others recognize it, as {@link ConnectOptions.identity}. An addition to Web Locks. */
  readonly identity: string
}

/** The result of {@link LockManager.query}. */
export interface LockManagerSnapshot {
  held: LockInfo[]
  pending: LockInfo[]
}

/**
 * Locks by name, by the rules of {@link https://w3c.github.io/web-locks/ | Web Locks}, among all clients of the
 * ensemble. Provided by {@link Client.locks}.
 *
 * The lock `name` is the {@link Client.rwLock} at `/locks/` followed by `encodeURIComponent(name)`, so it excludes programs
 * in other languages that acquire the lock at that path. {@link ConnectOptions.locksPath} replaces `/locks`.
 *
 * Keep other nodes out of that directory. The empty name, `.` and `..` become `%`, `%2E` and `%2E%2E`. A callback that never ends
 * holds its lock, but does not keep the process alive.
 *
 * Requests are served in order of arrival. They are not reentrant: a request for a lock that the caller already holds
 * waits forever, also within {@link asOwner}.
 */
export class LockManager {
  readonly #native: NativeClient
  readonly #path: string
  readonly #tracing: Tracing

  /** @internal */
  constructor(native: NativeClient, path: string, tracing: Tracing) {
    bindToThread(this, { path })
    this.#native = native
    this.#path = path
    this.#tracing = tracing
  }

  /**
   * Waits for the lock, calls `callback` with it, and releases it when the result of the callback is settled. Waits for
   * the release as the end of an `await using` block does: for 2 s at most.
   *
   * The loss of the lock does not end the callback. Pass the lock's `signal` to what the callback calls.
   *
   * @param name - any string that does not begin with `-`
   * @param options - `mode`, `ifAvailable`, `signal`, `timeout` in milliseconds, and limits of the hold and of the queue: see
   *   {@link AcquireOptions}
   * @param callback - receives the lock, or `null` if `ifAvailable` is set and the lock is not free
   * @returns the result of the callback
   * @throws the exception of the callback. A `DOMException` called `NotSupportedError` for `steal`, for `ifAvailable`
   *   together with `signal`, and for a name that begins with `-`. The signal's reason. {@link InvalidArgumentError},
   *   which is a `TypeError` or `RangeError`; otherwise the errors of {@link Mutex.run} and {@link Mutex.tryAcquire}
   *
   * @example
   * ```ts
   * await client.locks.request('report', async (lock) => {
   *   await writeReport(lock.token, { signal: lock.signal })
   * })
   * ```
   */
  request<T>(
    name: string,
    options: LockOptions & { ifAvailable?: false | undefined },
    callback: (lock: Lock) => T,
  ): Promise<Awaited<T>>
  request<T>(name: string, callback: (lock: Lock) => T): Promise<Awaited<T>>
  request<T>(name: string, options: LockOptions, callback: (lock: Lock | null) => T): Promise<Awaited<T>>
  async request<T>(
    name: string,
    given: LockOptions | ((lock: Lock) => T),
    last?: (lock: never) => T,
  ): Promise<Awaited<T>> {
    const [options, callback] = last === undefined ? [undefined, given] : [given as LockOptions, last]
    check.callable('callback', callback)
    const { mode, ifAvailable, wait } = requestOptions(options)
    const work = async (guard: Guard) => {
      const lock = {
        name,
        mode,
        token: guard.token,
        // Reading the signal counts as listening for a loss.
        get signal(): AbortSignal {
          return guard.signal
        },
      }
      bindToThread(lock)
      return check.finished('callback', await (callback as (lock: Lock) => T)(Object.freeze(lock)))
    }
    const path = `${this.#path}/${toNode(name)}`
    const sides = unwrap(this.#native.rwLock(path, undefined, {}))
    const side = mode === 'shared' ? sides.read() : sides.write()
    const kind = mode === 'shared' ? 'read_lock' : 'write_lock'
    const calls = new LockCalls(side, { tracing: this.#tracing, kind, name: undefined, paths: [path] }, false)
    const guard = await (ifAvailable ? calls.tryAcquire(wait) : calls.acquire(wait))
    if (!guard) return await (callback as (lock: null) => T)(null)
    if (ifAvailable && wait.native?.maxHold !== undefined) guard.maxHold(wait.native.maxHold)
    return await runHolding(guard, work, wait)
  }

  /**
   * Returns the holders and waiters of the locks of this manager, of all clients of the ensemble, in order. Each lock is
   * read separately, so the result is not a snapshot of one moment.
   *
   * @param options - `timeout` in milliseconds, and `signal`
   * @throws {@link AcquireTimeoutError}, {@link ConnectionLostError}, {@link NotAuthorizedError}, {@link ClosedError},
   *   {@link InvalidArgumentError}; the signal's reason
   *
   * @example
   * ```ts
   * const { held, pending } = await client.locks.query()
   * for (const { name, identity } of held) console.log(`${identity} holds ${name}, ${pending.length} wait`)
   * ```
   */
  async query(options?: CallOptions): Promise<LockManagerSnapshot> {
    const snapshot: LockManagerSnapshot = { held: [], pending: [] }
    const queues = await call(callOptions(options), (timeout) => this.#native.inspectQueues(this.#path, timeout))
    for (const { name, queue } of queues) {
      for (const { isHolder, isReader, sessionId, identity } of queue.contenders) {
        const mode = isReader ? 'shared' : 'exclusive'
        const clientId = formatSession(sessionId)
        snapshot[isHolder ? 'held' : 'pending'].push({ name: toName(name), mode, clientId, identity })
      }
    }
    return snapshot
  }
}

function requestOptions(given: LockOptions | null | undefined) {
  const wait = acquireOptions(given ?? undefined, 'mode', 'ifAvailable', 'steal')
  const { mode = 'exclusive', ifAvailable = false, steal = false } = given ?? {}
  const checked = {
    mode: check.word('mode', mode, ['exclusive', 'shared']),
    ifAvailable: check.boolean('ifAvailable', ifAvailable),
    wait,
  }
  if (check.boolean('steal', steal)) throw notSupported('steal: a lock cannot be taken from its holder')
  if (ifAvailable && wait.signal) throw notSupported('ifAvailable and signal cannot be used together')
  return checked
}

/** Returns the name of the node for a lock's name. The empty name, `.` and `..` are not valid as names of nodes. */
function toNode(name: string): string {
  if (check.unicode('name', name).startsWith('-')) {
    throw notSupported(`name ${JSON.stringify(name)}: names that begin with - are reserved`)
  }
  if (name === '') return '%'
  return name === '.' || name === '..' ? name.replaceAll('.', '%2E') : encodeURIComponent(name)
}

function toName(node: string): string {
  if (node === '%') return ''
  try {
    return decodeURIComponent(node)
  } catch {
    // Another program made this node; no name stands for it.
    return node
  }
}

function notSupported(message: string): DOMException {
  return new DOMException(message, 'NotSupportedError')
}
