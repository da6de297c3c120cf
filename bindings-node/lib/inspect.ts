// The queue of a lock, as `inspect` returns it, and the objects that `inspectAll` lists.

import type { Contender as NativeContender, ObjectInfo as NativeObject, Queue as NativeQueue } from '../native.cjs'
import { withJson } from './json.js'
import type { CallOptions } from './options.js'

/** A holder or a waiter in the queue of a lock. `JSON.stringify` writes its session as ZooKeeper's log does: `0x1000a3b4c5d0001`. */
export interface Contender {
  /** The path of its node, below the client's chroot, for {@link Client.requestRevoke}. */
  node: string
  /**
   * The text in its node: {@link ConnectOptions.identity} of zkcoord, the address of a Curator client, or `identifier` of
   * kazoo. `__REVOKE__` if a release of the lock was requested.
   */
  identity: string
  /** The id of its session, as {@link Client.sessionId}; `0n` if the node is not ephemeral. */
  sessionId: bigint
  /** `'holder'` if it holds the lock, `'waiter'` if it waits. */
  role: 'holder' | 'waiter'
  /** `'read'` if it shares the lock with other readers, `'write'` if it holds the lock alone. */
  mode: 'read' | 'write'
  /** The library that wrote the node, as far as the node's name tells. */
  library: 'zkcoord' | 'curator' | 'kazoo' | 'go-zookeeper' | 'zookeeper-recipe' | 'other'
  /** The time when it queued, by the server's clock. */
  waitingSince: Date
}

/** The queue of a lock: its contenders in the order of arrival. */
export interface Queue extends Array<Contender> {
  /** Problems of the queue, with what to do about them. Empty if all contenders see each other. */
  warnings: string[]
}

/** Options of {@link Client.inspectAll}. */
export interface InspectAllOptions extends CallOptions {
  /** `true`: lists everything below the path. `false`, the default: lists its children, and the directories among them. */
  recursive?: boolean | undefined
}

/** A lock, a counter or another object that is stored in ZooKeeper. Made by {@link Client.inspectAll}. */
export interface ObjectInfo {
  /** The path to make the object with, below the client's chroot. */
  path: string
  /**
   * Its kind, by the name that all languages share. Curator's `LeaderSelector` and kazoo's `Election` are mutexes too. `'directory'`:
   * no object, but a node with children; only listed without `recursive`. `'unreadable'`: a node that this client may not read.
   * Later releases may add kinds.
   */
  kind:
    | 'mutex'
    | 'rw_lock'
    | 'semaphore'
    | 'election'
    | 'group'
    | 'once'
    | 'counter'
    | 'striped_counter'
    | 'window_counter'
    | 'rate_limiter'
    | 'miss_guard'
    | 'shards'
    | 'directory'
    | 'unreadable'
    | 'value'
  /** The identity of the client that holds it: of several, the first in the queue. For a job, the client that runs it. */
  holder: string | null
  /** The time when the holder queued, or when the last run of a job began, by the server's clock. */
  since: Date | null
  /** The number of callers that wait. */
  waiters: number
  /** More for people: the value of a counter, the limit of a rate limiter, the permits that are held. May be empty. */
  detail: string
}

/** @internal */
export function toObjectInfo({ kind, holder, since, ...rest }: NativeObject): ObjectInfo {
  return {
    ...rest,
    kind: kind as ObjectInfo['kind'],
    holder: holder ?? null,
    since: since === undefined ? null : new Date(since),
  }
}

/** @internal */
export function toQueue({ contenders, warnings }: NativeQueue): Queue {
  return Object.assign(contenders.map(toContender), { warnings })
}

/** @internal */
export function toContender({ isHolder, isReader, library, waitingSince, ...rest }: NativeContender): Contender {
  return withJson({
    ...rest,
    role: isHolder ? 'holder' : 'waiter',
    mode: isReader ? 'read' : 'write',
    library: library as Contender['library'],
    waitingSince: new Date(waitingSince),
  })
}
