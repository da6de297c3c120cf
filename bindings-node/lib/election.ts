// An election of one leader among all clients that want to lead.

import type { Contender as NativeContender, Election as NativeElection } from '../native.cjs'
import { advise } from './advice.js'
import * as check from './arguments.js'
import { subscribe } from './events.js'
import { follow } from './follow.js'
import { enclosingFunctions } from './function_scope.js'
import type { Guard } from './guard.js'
import { type Contender, toContender } from './inspect.js'
import type { MutexOptions } from './mutex.js'
import { call, unwrap } from './op.js'
import { type CallOptions, callOptions } from './options.js'
import { currentOwner } from './owner.js'
import { drive, loopOptions } from './run_loop.js'
import { bindToThread } from './thread.js'

/** Options of {@link Client.election}. */
export interface ElectionOptions {
  /**
   * The names of the candidates' nodes. `'curator'`, the default, elects one leader together with Curator's `LeaderSelector`,
   * `'kazoo'` together with kazoo's `Election`.
   */
  scheme?: MutexOptions['scheme']
  /** The text by which {@link Election.leader} names this candidate, such as its address. Default: that of the client. */
  identity?: string | undefined
  /** Its label in metrics, as {@link MutexOptions.name}. */
  name?: string | undefined
}

/**
 * An election of one leader among all clients of a path. Made by {@link Client.election}. Candidates lead in order of arrival.
 *
 * An async iterable of the leaders, as {@link Election.watch}.
 */
export class Election {
  readonly #native: NativeElection
  /** Counts the calls that end `run`, after which its signal no longer makes it reject. */
  #resignations = 0

  /** @internal */
  constructor(native: NativeElection, path: string) {
    bindToThread(this, { path })
    this.#native = native
  }

  /**
   * Stands for election, and calls `fn` with a guard when this client leads.
   *
   * - If `fn` ends while it leads, the next candidate leads, and `run` ends as `fn` did.
   * - If the leadership is lost, `guard.signal` aborts. `run` waits until `fn` has ended, stands again, and calls `fn` again. It then
   *   takes a {@link LockLostError} or an `AbortError` of `fn` for a consequence of the loss, even as the `cause` of another
   *   error or as every member of an `AggregateError`. Any other exception ends `run`.
   * - {@link Election.resign}, {@link Election.leave} and `signal` also have `guard.signal` abort, and end `run` when `fn` has ended.
   *
   * Keeps the process alive while it waits. Must not be awaited by `fn` again: it would wait until `fn` ends. Within
   * {@link asOwner} that rejects with {@link WouldDeadlockError}.
   *
   * @param fn - the work of a leader. Pass `guard.signal` to what it calls, and `guard.token` along with what it writes
   * @param options - `signal`, and `onError`, which gets each exception that would end `run`. The candidate then steps down, waits
   *   for 1 to 30 seconds, and stands again. If the handler throws or rejects, so does `run`
   * @returns the result of `fn`, or `null` after {@link Election.resign} or {@link Election.leave}
   * @throws the exception of `fn`; the errors of {@link Mutex.acquire}; the signal's reason
   *
   * @example
   * ```ts
   * await client.election('/services/billing/leader').run(async (guard) => {
   *   for await (const _ of setInterval(60_000, null, { signal: guard.signal })) await schedule(guard.token)
   * })
   * ```
   */
  async run<T>(
    fn: (guard: Guard) => T | PromiseLike<T>,
    options?: { signal?: AbortSignal | undefined; onError?: ((error: unknown) => unknown) | undefined },
  ): Promise<T | null> {
    check.callable('fn', fn)
    const { signal, onError } = loopOptions(options)
    const resignations = this.#resignations
    const loop = unwrap(this.#native.runLoop(enclosingFunctions(), onError !== undefined, currentOwner()))
    return await drive(loop, (_, guard) => fn(guard), {
      signal,
      onError: (_, error) => onError?.(error),
      isSequential: true,
      isLeaving: () => this.#resignations > resignations,
    })
  }

  /** `true` if this client certainly leads at this moment, in a {@link Election.run} of this object. Costs no round trip. */
  get isLeader(): boolean {
    return this.#native.isLeader
  }

  /**
   * Ends every {@link Election.run} of this object. If one of them leads, its `guard.signal` aborts, and the next candidate leads
   * when its function has ended.
   *
   * @returns `true` if this client led
   */
  resign(): boolean {
    this.#resignations++
    return this.#native.resign()
  }

  /**
   * Like {@link Election.resign}, but if no {@link Election.run} of this object has started yet, the first one ends at once. Use it
   * to shut down, since a signal may arrive before `run` starts.
   */
  leave(): void {
    this.#resignations++
    this.#native.leave()
  }

  /**
   * Returns the leader, or `null` if there is no candidate. Two round trips.
   *
   * @param options - `timeout` in milliseconds, and `signal`
   * @throws {@link SequenceExhaustedError} if the leader cannot be told, because the numbers of the path are used up; the errors of
   *   {@link Mutex.inspect}
   *
   * @example
   * ```ts
   * const leader = await election.leader()
   * console.log(leader ? `${leader.identity} leads` : 'nobody leads')
   * ```
   */
  async leader(options?: CallOptions): Promise<Contender | null> {
    return orNull(await call(callOptions(options), (timeout) => this.#native.leader(timeout)))
  }

  /**
   * Calls `listener` with the leader and then with each new one; `null` means that there is no candidate. Leaders that follow each
   * other quickly may be left out, but never the latest. Does not keep the process alive. The calls end when the client is closed. If
   * the election can no longer be followed, for example for lack of rights, they end with a process warning.
   *
   * @returns a function that unsubscribes the listener
   * @throws {@link InvalidArgumentError} if the listener is not a function
   *
   * @example
   * ```ts
   * const unsubscribe = election.onChange((leader) => console.log(`${leader?.identity ?? 'nobody'} leads`))
   * ```
   */
  onChange(listener: (leader: Contender | null) => void): () => void {
    check.callable('listener', listener)
    return subscribe(
      (error, leader) => {
        if (error) process.emitWarning(error, { type: 'ZkcoordWarning', code: 'ZKCOORD_ELECTION_UNKNOWN' })
        else listener(orNull(leader))
      },
      (number) => this.#native.onChange(number),
    )
  }

  /**
   * Yields the leader, and then each new one, as {@link Election.onChange} reports them. Waiting for the next one keeps the process
   * alive. Leaving the loop removes the watch from the server.
   *
   * @param options - `signal`, which ends the loop: it throws the signal's reason
   * @throws in the loop: {@link NotAuthorizedError}, {@link SequenceExhaustedError}, {@link ClosedError}
   *
   * @example
   * ```ts
   * for await (const leader of election) console.log(`${leader?.identity ?? 'nobody'} leads`)
   * ```
   */
  watch(options?: { signal?: AbortSignal | undefined }): AsyncGenerator<Contender | null, void, undefined> {
    const signal = check.abortSignal(check.options(options, ['signal']).signal)
    return follow(() => this.#native.watch(), signal, orNull)
  }

  [Symbol.asyncIterator](): AsyncGenerator<Contender | null, void, undefined> {
    return this.watch()
  }
}

const RUN = 'election.run((guard) => ...) calls a function while this client leads'
advise(Election, { acquire: RUN, campaign: RUN, release: 'election.resign()' })

function orNull(leader: NativeContender | null | undefined): Contender | null {
  return leader ? toContender(leader) : null
}
