// Pieces of work that are spread over the live workers.

import type { Shards as NativeShards } from '../native.cjs'
import { onAbort } from './abort.js'
import * as check from './arguments.js'
import { Guard } from './guard.js'
import { type Contender, toContender } from './inspect.js'
import { call, settle, unwrap } from './op.js'
import { type CallOptions, callOptions } from './options.js'
import { isOfLoss, runHolding } from './run.js'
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

  /** @internal */
  constructor(native: NativeShards, path: string) {
    bindToThread(this, { path })
    this.#native = native
  }

  /**
   * Joins as a worker, and calls `fn` for each shard that it gets. Keeps the process alive.
   *
   * - If the shard moves or is lost, `guard.signal` aborts. `fn` must end, also by a {@link LockLostError} or an `AbortError`. The next
   *   owner waits for that, for 3/8 of the session timeout at most.
   * - If `fn` ends earlier, it is called again with a new guard, at most once a second.
   * - If `fn` throws anything else, this worker leaves, so that others take its shards, and `run` throws it.
   * - {@link Shards.leave} and `signal` end `run`. Whatever ends it, it waits until all calls of `fn` have ended.
   *
   * @param fn - the work on one shard. Pass `guard.signal` to what it calls, and `guard.token` along with what it writes
   * @param options - `signal`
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
    options?: { signal?: AbortSignal | undefined },
  ): Promise<void> {
    check.callable('fn', fn)
    const signal = check.abortSignal(check.options(options, ['signal']).signal)
    signal?.throwIfAborted()
    const worker = unwrap(this.#native.worker())
    const failures: unknown[] = []
    const fail = (error: unknown) => {
      failures.push(error)
      worker.leave()
    }
    const work = async (shard: number, guard: Guard) => {
      try {
        check.finished('fn', await fn(shard, guard))
      } catch (error) {
        if (!isOfLoss(error, guard)) fail(error)
      }
    }
    const running = new Set<Promise<unknown>>()
    const unsubscribe = signal && onAbort(signal, () => fail(signal.reason))
    for (;;) {
      const granted = await settle(() => worker.next()).catch(fail)
      if (!granted) break
      const [shard, native] = granted
      const working: Promise<unknown> = runHolding(new Guard(native), (guard) => work(shard, guard))
        .catch(fail)
        .finally(() => running.delete(working))
      running.add(working)
    }
    await Promise.all(running)
    unsubscribe?.()
    if (failures.length > 0) throw failures[0]
  }

  /**
   * Ends every {@link Shards.run} of this object, and does not wait for that. The signals of its guards abort. Another worker gets each
   * shard when its function has ended, after 3/8 of the session timeout at the latest.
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
