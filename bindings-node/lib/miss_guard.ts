// Stops useless lookups of keys that do not exist, for example in a database.

import { AsyncLocalStorage } from 'node:async_hooks'

import type {
  LoadTurn as NativeLoadTurn,
  MissGuard as NativeMissGuard,
  MissGuardOptions as NativeOptions,
} from '../native.cjs'
import * as check from './arguments.js'
import type { Duration } from './duration.js'
import { call, settle } from './op.js'
import { type CallOptions, type CheckedCallOptions, callOptions } from './options.js'
import { newOwner } from './owner.js'
import { bindToThread } from './thread.js'

/** Options of {@link Client.missGuard}. All clients that share the path should give the same values. */
export interface MissGuardOptions {
  /** The number of misses within the window that make a key absent: 1 to 1000. Default 3. */
  threshold?: number | undefined
  /** The time in which misses count together, in milliseconds, up to 24 hours. Default 60 000. */
  window?: Duration | undefined
  /** The time for which such a key is answered as absent, in milliseconds, up to 24 hours. Default 30 000. */
  hold?: Duration | undefined
  /**
   * With `true`, a value that one call has found is also the result of the calls of this client that began before its
   * load. They get the same object. With `false`, each loads the key itself. Default `true`.
   */
  share?: boolean | undefined
  /**
   * The time in milliseconds after which other callers may load a key that is still being loaded, up to 24 hours. The slow
   * load goes on, and its caller gets the value. Default 60 000.
   */
  loadTimeout?: Duration | undefined
  /**
   * The outcome when no server answers. `'raise'`, the default: the call waits for a connection, and rejects if its timeout
   * is 0. `'allow'`: the key is loaded without the servers when none could be reached for a quarter of the session timeout,
   * or at the timeout of the call if that is shorter; calls of this client still share a load, and misses are not recorded.
   * `'deny'`: the key is then answered as absent.
   */
  onUnreachable?: 'raise' | 'allow' | 'deny' | undefined
  /** Its label in metrics. */
  name?: string | undefined
}

/** @internal */
export function missGuardOptions(options: MissGuardOptions | undefined): NativeOptions {
  const given = check.options(options, ['threshold', 'window', 'hold', 'share', 'loadTimeout', 'onUnreachable', 'name'])
  const {
    threshold = 3,
    window = 60_000,
    hold = 30_000,
    share = true,
    loadTimeout = 60_000,
    onUnreachable = 'raise',
  } = given
  return {
    threshold: check.uint32('threshold', threshold),
    window: check.duration('missGuard.window', window),
    hold: check.duration('hold', hold),
    share: check.boolean('share', share),
    loadTimeout: check.duration('loadTimeout', loadTimeout),
    onUnreachable: check.word('onUnreachable', onUnreachable, ['raise', 'allow', 'deny']),
  }
}

/** The calls of `load` that wait for one key, and the values for them, all by number: the addon cannot hold values. */
interface Waiting {
  readonly calls: Set<number>
  /** A value is the result only of calls that waited when it was found: they have smaller numbers. */
  readonly values: Map<number, unknown>
}

const waiting = new Map<string, Waiting>()
let latest = 0

/** The numbers of the loads whose functions are running in an async context, the outermost first. */
const loads = new AsyncLocalStorage<readonly number[]>()

/**
 * Stops lookups of keys that do not exist. Made by {@link Client.missGuard}.
 *
 * Put it between a cache and the database behind it. If several callers want the same key at the same time, in any
 * process, one of them loads it while the others wait. A key that was missed `threshold` times within the `window` is
 * answered as absent for the `hold`, without a load. A key that comes into existence is found when the hold is over, or
 * at once after {@link MissGuard.forget}.
 *
 * A value that was found is also the result of the calls of the same client that began before its load, unless `share` is
 * `false`. Other callers that waited for it then load it themselves, side by side. Store found values in a cache.
 */
export class MissGuard {
  readonly #native: NativeMissGuard

  /** @internal */
  constructor(native: NativeMissGuard, path: string) {
    bindToThread(this, { path })
    this.#native = native
  }

  /**
   * Looks a key up with `fn`, unless it is known to be absent, which costs one round trip. Otherwise it waits until no
   * other caller loads the key, and calls `fn` at most once. An exception of `fn` is thrown to its caller alone, counts neither
   * as a miss nor as found, and the next caller may load the key. The result of `fn` is returned whatever happens to the report of it: a report
   * that the servers have not confirmed after a second goes on in the background.
   *
   * @param key - a string, which stands for its UTF-8, or any bytes
   * @param fn - loads the key; `null` and `undefined`, or a promise of them, are a miss
   * @param options - `timeout` in milliseconds, for the wait before `fn`, and once more for the report, but there for a
   *   second at most; `signal`, which ends the wait. Pass the signal to what `fn` calls too
   * @returns the value that `fn` has found; `null` if the key is absent
   * @throws the exception of `fn`; {@link AcquireTimeoutError} if other callers load for longer than the timeout: `fn`
   *   was not called. {@link WouldDeadlockError} if `fn` loads its own key; {@link BadDataError},
   *   {@link NotAuthorizedError}, {@link QuotaExceededError}, {@link SequenceExhaustedError}, {@link ClosedError},
   *   {@link InvalidArgumentError}; the signal's reason
   *
   * @example
   * ```ts
   * const users = client.missGuard('/misses/users')
   * const user = await users.load(id, (id) => database.findUser(id), { timeout: 5_000 })   // null if there is none
   * ```
   */
  async load<K extends string | Uint8Array, T>(
    key: K,
    fn: (key: K) => T | PromiseLike<T>,
    options?: CallOptions,
  ): Promise<NonNullable<T> | null> {
    const checked = callOptions(options)
    const bytes = check.bytes('key', key)
    check.callable('fn', fn)
    const name = Buffer.from(bytes).toString('latin1')
    const within = [...(loads.getStore() ?? []), newOwner()]
    const turn = await withValues(name, async (values) => {
      const turn = await settle(() => this.#native.begin(bytes, within, checked.timeout), checked, passOn)
      return typeof turn === 'number' ? { value: values.get(turn) as NonNullable<T> } : turn
    })
    if (turn === null) return null
    if ('value' in turn) return turn.value
    return await loadInTurn(turn, name, () => loads.run(within, fn, key), checked)
  }

  /**
   * Forgets the misses of a key, after any change of it. Every lookup that begins after this call, by any client, loads
   * the key again. A load that is in progress does not count as a miss. Two round trips.
   *
   * @param options - `timeout` in milliseconds, and `signal`
   * @throws {@link IndeterminateError} if the timeout passes after a write was sent; it is safe to call `forget` again.
   *   {@link AcquireTimeoutError}, {@link BadDataError}, {@link NotAuthorizedError}, {@link QuotaExceededError},
   *   {@link ClosedError}, {@link InvalidArgumentError}; the signal's reason
   *
   * @example
   * ```ts
   * await database.insertUser(user)
   * await users.forget(user.id)
   * ```
   */
  async forget(key: string | Uint8Array, options?: CallOptions): Promise<void> {
    const bytes = check.bytes('key', key)
    await call(callOptions(options), (timeout) => this.#native.forget(bytes, timeout))
  }
}

/** Runs the wait of a call for a key, with the values that other calls find meanwhile. */
async function withValues<T>(name: string, wait: (values: Waiting['values']) => Promise<T>): Promise<T> {
  const here = waiting.getOrInsertComputed(name, () => ({ calls: new Set(), values: new Map() }))
  const { calls, values } = here
  const number = ++latest
  calls.add(number)
  try {
    return await wait(values)
  } finally {
    calls.delete(number)
    const [oldest] = calls
    if (oldest === undefined) waiting.delete(name)
    for (const value of values.keys()) if (oldest === undefined || value < oldest) values.delete(value)
  }
}

/** Loads the key, passes the value to the calls that wait for it, and reports the result. */
async function loadInTurn<T>(
  turn: NativeLoadTurn,
  name: string,
  fn: () => T | PromiseLike<T>,
  { timeout, ...limits }: CheckedCallOptions,
): Promise<NonNullable<T> | null> {
  let value: T
  try {
    value = check.notGenerator('fn', await fn())
  } catch (error) {
    turn.giveOn()
    throw error
  }
  const found = value ?? null
  if (found !== null) {
    const number = ++latest
    waiting.get(name)?.values.set(number, found)
    turn.share(number)
  }
  await settle(() => turn.report(found !== null, timeout), { ...limits, isCancellable: false })
  return found
}

/** Passes on the turn of an aborted call. */
async function passOn(turn: NativeLoadTurn | number | null): Promise<void> {
  if (typeof turn === 'object') turn?.giveOn()
}
