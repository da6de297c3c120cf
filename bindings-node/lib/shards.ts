// Pieces of work that are spread over the live workers.

import type { Shards as NativeShards } from '../native.cjs'
import * as check from './arguments.js'
import { enclosingFunctions } from './function_scope.js'
import type { Guard } from './guard.js'
import { type Contender, toContender } from './inspect.js'
import { call, unwrap } from './op.js'
import { type CallOptions, callOptions } from './options.js'
import { drive, loopOptions } from './run_loop.js'
import { bindToThread } from './thread.js'

/** Options of {@link Client.shards}. */
export interface ShardsOptions {
  /** The number of shards, from 1 to 65536. All workers of the path must give the same number. */
  count: number
  /** The text by which {@link Shards.owners} names this worker, such as its address. Default: that of the client. */
  identity?: string | undefined
  /** Its label in metrics, as {@link MutexOptions.name}. */
  name?: string | undefined
}

/**
 * Pieces of work, numbered from 0, that are spread evenly over the live workers of a path. Made by {@link Client.shards}.
 *
 * Each shard is a lock, so it never has two owners. When a worker joins or leaves, as few shards move as possible.
 */
export class Shards {
  readonly #native: NativeShards
  readonly #closing: AbortSignal

  /** @internal */
  constructor(native: NativeShards, path: string, closing: AbortSignal) {
    bindToThread(this, { path })
    this.#native = native
    this.#closing = closing
  }

  /**
   * Joins as a worker, and calls `fn` for each shard that it gets. Keeps the process alive until the client is closed.
   *
   * - If the shard moves or is lost, `guard.signal` aborts. `fn` must end, and an exception is then only logged. The next
   *   owner waits for that. During a move, guarded writes still succeed.
   * - If `fn` ends earlier, it is called again with a new guard, at most once a second.
   * - If `fn` throws earlier, this worker leaves, so that others take its shards, and `run` throws it.
   * - {@link Shards.leave} and `signal` end `run`. Whatever ends it, it waits until all calls of `fn` have ended.
   *
   * @param fn - the work on one shard. Pass `guard.signal` to what it calls, and `guard.token` along with what it writes
   * @param options - `signal`, and `onError`, which gets the shard and each exception of `fn`. The worker then stays: that shard is
   *   retried after 1 to 30 seconds, and the others go on. If the handler throws or rejects, so does `run`
   * @throws the exception of `fn`; {@link InvalidArgumentError} if live workers of the path have another count;
   *   {@link BadDataError} if the path holds other data; the errors of {@link Mutex.acquire}; the signal's reason
   *
   * @example
   * ```ts
   * await client.shards('/orders/partitions', { count: 64 }).run(async (shard, guard) => {
   *   for await (const _ of setInterval(1_000, null, { signal: guard.signal })) await processOrders(shard, guard.token)
   * })
   * ```
   */
  async run(
    fn: (shard: number, guard: Guard) => unknown,
    options?: { signal?: AbortSignal | undefined; onError?: ((shard: number, error: unknown) => unknown) | undefined },
  ): Promise<void> {
    check.callable('fn', fn)
    const checked = loopOptions(options)
    const loop = unwrap(this.#native.runLoop(enclosingFunctions(), checked.onError !== undefined))
    await drive(loop, fn, { ...checked, closing: this.#closing })
  }

  /**
   * Ends every {@link Shards.run} of this object, and does not wait for that. The signals of its guards abort. Another worker gets each
   * shard when its function has ended.
   */
  leave(): void {
    this.#native.leave()
  }

  /**
   * Returns the owner of each shard that has one. It reads the queue of every shard, and is no snapshot.
   *
   * @param options - `timeout` in milliseconds, and `signal`
   * @throws the errors of {@link Mutex.inspect}
   *
   * @example
   * ```ts
   * for (const [shard, owner] of await shards.owners()) console.log(`shard ${shard} is with ${owner.identity}`)
   * ```
   */
  async owners(options?: CallOptions): Promise<Map<number, Contender>> {
    const owners = await call(callOptions(options), (timeout) => this.#native.owners(timeout))
    return new Map(owners.map(([shard, owner]) => [shard, toContender(owner)]))
  }
}
