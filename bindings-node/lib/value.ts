// A small value: a node with plain bytes.

import type { Value as NativeValue } from '../native.cjs'
import * as check from './arguments.js'
import type { ReadOptions } from './counter.js'
import { follow } from './follow.js'
import type { WriteOptions } from './guard.js'
import { call } from './op.js'
import { type CallOptions, callOptions } from './options.js'
import { bindToThread } from './thread.js'

/** The content of a value's node. */
export interface Stored {
  /** The bytes. */
  readonly data: Buffer
  /** The number of times that the node was written since it was created. It begins at 0 again after a delete. */
  readonly version: number
}

/**
 * The bytes in the node at a path. Made by {@link Client.value}. The node holds nothing else, so other clients of ZooKeeper can
 * share it.
 *
 * A change rejects with {@link IndeterminateError} if it was sent and its outcome cannot be learned in time. After any other error
 * of zkcoord, and after `false`, it was not applied and will not be. An aborted change may be applied or not.
 *
 * All methods take a `timeout` in milliseconds and a `signal`, and reject with {@link AcquireTimeoutError},
 * {@link NotAuthorizedError}, {@link ClosedError}, {@link InvalidArgumentError} or the signal's reason.
 */
export class Value {
  readonly #native: NativeValue

  /** @internal */
  constructor(native: NativeValue, path: string) {
    bindToThread(this, { path })
    this.#native = native
  }

  /**
   * Returns the bytes and their version, or `null` if the node is missing. Linearizable: it includes every change that was
   * acknowledged before the call, unless `stale` is set.
   *
   * @param options - `stale`, `timeout` in milliseconds, and `signal`
   */
  async get(options?: ReadOptions): Promise<Stored | null> {
    const checked = callOptions(options, 'stale')
    const { stale = false } = options ?? {}
    return await call(checked, (timeout) => this.#native.get(check.boolean('stale', stale), timeout))
  }

  /** Returns the sorted names of the node's children; none if the node is missing. */
  async children(options?: CallOptions): Promise<string[]> {
    return await call(callOptions(options), (timeout) => this.#native.children(timeout))
  }

  /**
   * Sets the bytes. Creates the node, and those above it, if they are missing.
   *
   * @param data - at most 1,000,000 bytes; a string is written as UTF-8
   * @param options - `timeout` in milliseconds, and `signal`
   */
  async set(data: string | Uint8Array, options?: CallOptions): Promise<void> {
    const bytes = check.bytes('data', data)
    await call(callOptions(options), (timeout) => this.#native.set(bytes, timeout))
  }

  /**
   * Sets the bytes if the node is at `version`.
   *
   * @param version - the version that {@link Value.get} returned; with `null`, `undefined` or -1 the node must be missing
   * @param data - as for {@link Value.set}
   * @param options - `timeout` in milliseconds, and `signal`
   * @returns `true` if the value is set
   *
   * @example
   * ```ts
   * const stored = await log.get()
   * const appended = await log.compareAndSet(stored?.version, `${stored?.data ?? ''}4711\n`)
   * ```
   */
  async compareAndSet(
    version: number | null | undefined,
    data: string | Uint8Array,
    options?: CallOptions,
  ): Promise<boolean> {
    const [expected, bytes] = [check.version(version ?? -1), check.bytes('data', data)]
    return await call(callOptions(options), (timeout) => this.#native.compareAndSet(expected, bytes, timeout))
  }

  /**
   * Deletes the node.
   *
   * @param options - `version`, `timeout` in milliseconds, and `signal`
   * @returns `false` if the node is missing, or at another version than the given one
   * @throws {@link InvalidArgumentError} if the node has children
   */
  async delete(options?: WriteOptions): Promise<boolean> {
    const checked = callOptions(options, 'version')
    const { version = -1 } = options ?? {}
    return await call(checked, (timeout) => this.#native.delete(check.version(version), timeout))
  }

  /**
   * Yields the current content, and then each new one; `null` while the node is missing. Otherwise as {@link Counter.watch}.
   *
   * @param options - `signal`, which ends the loop: it throws the signal's reason
   *
   * @example
   * ```ts
   * for await (const primary of client.value('/config/primary').watch()) console.log(primary?.data.toString())
   * ```
   */
  watch(options?: { signal?: AbortSignal | undefined }): AsyncGenerator<Stored | null, void, undefined> {
    const signal = check.abortSignal(check.options(options, ['signal']).signal)
    return follow(
      () => this.#native.watch(),
      signal,
      (stored) => stored,
    )
  }
}
