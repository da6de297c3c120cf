// A group of live members, and a member that this client has in it.

import type { Group as NativeGroup, Member as NativeMember, Membership as NativeMembership } from '../native.cjs'
import * as check from './arguments.js'
import { AcquireTimeoutError } from './error.js'
import { subscribe } from './events.js'
import { follow } from './follow.js'
import { DISPOSE_TIMEOUT, UNDO_TIMEOUT } from './guard.js'
import { withJson } from './json.js'
import { call, settle } from './op.js'
import { type CallOptions, callbackOptions, callOptions } from './options.js'
import { bindToThread } from './thread.js'
import { bindMethods } from './unbound.js'

/** A live member of a group. `JSON.stringify` writes its session as ZooKeeper's log does: `0x1000a3b4c5d0001`. */
export interface Member {
  /** The name with which it joined. For a member of kazoo's parties it is the identifier. */
  name: string
  /** The data with which it joined, or that of its last update. `data.toString()` decodes a text. */
  data: Buffer
  /** The time when it joined, or joined again, by the server's clock. */
  since: Date
  /** The id of its client's session, as {@link Client.sessionId}. */
  sessionId: bigint
}

/**
 * The live members below a path. Made by {@link Client.group}. It shares its path with Curator's `GroupMember`, and also lists the
 * members of kazoo's `Party`.
 */
export class Group {
  readonly #native: NativeGroup

  /** @internal */
  constructor(native: NativeGroup, path: string) {
    bindToThread(this, { path })
    this.#native = native
  }

  /**
   * Joins the group. If a live member has the name, waits until it has left. So a process that was restarted waits for the end of its
   * old session. One round trip.
   *
   * @param name - the name of the member's node: without `/`, and not starting with `_zkcoord`
   * @param data - what others are to know of the member: at most 1,000,000 bytes, or a string, which is written as UTF-8
   * @param options - `timeout` in milliseconds, of which 0 does not wait, and `signal`. Neither leaves a node behind
   * @throws {@link AcquireTimeoutError} if the name is not free in time; {@link WouldDeadlockError} without a timeout if this client is
   *   that member; {@link BadDataError} if a persistent node has the name; the errors of {@link Mutex.acquire}
   *
   * @example
   * ```ts
   * await using membership = await client.group('/workers').join('web-1', '10.0.0.7:8080')
   * ```
   */
  async join(name: string, data: string | Uint8Array = '', options?: CallOptions): Promise<Membership> {
    const checked = [check.text('name', name), check.bytes('data', data)] as const
    const { timeout, ...limits } = callOptions(options)
    const undo = (aborted: NativeMembership) => aborted.leave(UNDO_TIMEOUT)
    return new Membership(await settle(() => this.#native.join(...checked, timeout), limits, undo), name)
  }

  /**
   * Returns the members, in the order in which they joined. The list reflects every join, update and leave that was confirmed before
   * the call. Two round trips.
   *
   * @param options - `timeout` in milliseconds, and `signal`
   * @throws the errors of {@link Mutex.inspect}
   *
   * @example
   * ```ts
   * for (const { name, data } of await group.members()) console.log(`${name} is at ${data}`)
   * ```
   */
  async members(options?: CallOptions): Promise<Member[]> {
    return toMembers(await call(callOptions(options), (timeout) => this.#native.members(timeout)))
  }

  /**
   * Yields the list of members, and then the list after each change. Changes that follow each other quickly may be merged, but the
   * latest is never missed. A change costs at most two requests. Waiting for the next one keeps the process alive. Leaving the loop
   * removes the watches from the server.
   *
   * @param options - `signal`, which ends the loop: it throws the signal's reason
   * @throws in the loop: {@link NotAuthorizedError}, {@link ClosedError}
   *
   * @example
   * ```ts
   * for await (const members of group.watch()) console.log(`${members.length} workers are alive`)
   * ```
   */
  watch(options?: { signal?: AbortSignal | undefined }): AsyncGenerator<Member[], void, undefined> {
    const signal = check.abortSignal(check.options(options, ['signal']).signal)
    return follow(() => this.#native.watch(), signal, toMembers)
  }
}

/**
 * A member that this client has in a group. Made by {@link Group.join}.
 *
 * The member stays until the end of its `await using` block, {@link Membership.leave}, or the close of the client, even if this object
 * is not kept. It does not keep the process alive. If the session expires, or somebody deletes its node, it joins again by itself: with
 * its latest data, as the last in the order, and as soon as its name is free.
 *
 * A membership excludes nobody from any work. A process that was paused can be out before it learns of it, so work that only one may do
 * needs a lock.
 */
export class Membership {
  /** The name of the member. */
  readonly name: string
  readonly #native: NativeMembership

  /** @internal */
  constructor(native: NativeMembership, name: string) {
    bindToThread(this)
    bindMethods(this, ['leave'])
    this.name = name
    this.#native = native
    // A service joins when it starts, and has no further use for this object.
    native.detach()
  }

  /**
   * `true` if the member is in the group, as far as this client knows; `false` while there is no connection, while the member is out,
   * and after it has left. Costs no round trip.
   */
  get isJoined(): boolean {
    return this.#native.isJoined
  }

  /** The number of times that the member was out and has joined again. A lost connection that the session survives does not count. */
  get rejoins(): number {
    return this.#native.rejoins
  }

  /**
   * Calls `listener` with {@link Membership.isJoined} and then at each change of it, until the member has left. No change is skipped.
   * Does not keep the process alive.
   *
   * @returns a function that unsubscribes the listener
   * @throws {@link InvalidArgumentError} if the listener is not a function
   *
   * @example
   * ```ts
   * const unsubscribe = membership.onChange((isJoined) => console.log(`in the group: ${isJoined}`))
   * ```
   */
  onChange(listener: (isJoined: boolean) => void): () => void {
    check.callable('listener', listener)
    return subscribe(
      (isJoined) => listener(isJoined === 'true'),
      (number) => this.#native.onChange(number),
    )
  }

  /**
   * Replaces the member's data. The member keeps its place in the order. While it is out, waits until it has joined again. One round
   * trip.
   *
   * @param data - at most 1,000,000 bytes, or a string, which is written as UTF-8
   * @param options - `timeout` in milliseconds, and `signal`. After either, the update goes on in the background
   * @throws {@link AcquireTimeoutError}; {@link ClosedError} after the member has left; {@link InvalidArgumentError},
   *   {@link NotAuthorizedError} or {@link QuotaExceededError}, and the member keeps its data; the signal's reason
   *
   * @example
   * ```ts
   * await membership.update('draining')
   * ```
   */
  async update(data: string | Uint8Array, options?: CallOptions): Promise<void> {
    const bytes = check.bytes('data', data)
    await call(callOptions(options), (timeout) => this.#native.update(bytes, timeout))
  }

  /**
   * Leaves the group, and waits until the server has confirmed it. Can be called again. Two round trips.
   *
   * @param options - `timeout` in milliseconds, and `signal`. After either, the member leaves in the background
   * @throws {@link AcquireTimeoutError}, {@link NotAuthorizedError}; the signal's reason
   *
   * @example
   * ```ts
   * await membership.leave({ timeout: 5_000 })
   * ```
   */
  async leave(options?: CallOptions): Promise<void> {
    const { timeout, ...limits } = callbackOptions(options)
    const pending = this.#native.leave(timeout)
    await settle(() => pending, limits)
  }

  /** Leaves the group at the end of an `await using` block. Waits for the server for two seconds at most. */
  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.leave({ timeout: DISPOSE_TIMEOUT })
    } catch (error) {
      if (!(error instanceof AcquireTimeoutError)) throw error
    }
  }
}

function toMembers(members: NativeMember[]): Member[] {
  return members.map((member) => withJson({ ...member, since: new Date(member.since) }))
}
