/**
 * Distributed locks and counters over the ZooKeeper ensemble that you already run.
 *
 * @example
 * ```ts
 * import { connect } from 'zkcoord'
 *
 * await using client = await connect('zk1:2181,zk2:2181/app')
 * {
 *   await using guard = await client.mutex('/locks/report').acquire({ timeout: 5_000 })
 *   await writeReport(guard.token, { signal: guard.signal })   // aborts if the lock is lost
 * }                                                            // released here
 * const hits = await client.counter('/counters/hits').increment()
 * ```
 *
 * Times are in milliseconds, counter values and fencing tokens are `bigint`.
 *
 * Unknown options are rejected, so a misspelt `timeout` cannot wait forever.
 *
 * `guard.release`, `guard.check`, `turn.succeed` and `client.close` work as callbacks, as in `work().then(guard.release)`. They
 * ignore a promise's value, an event, or any object with properties other than `timeout` and `signal`. Wrap other methods: `() =>
 * mutex.acquire()`. `guard.signal` cannot be read through a `Proxy`.
 *
 * `console.log` and `JSON.stringify` work on clients, locks, guards and results. In JSON, tokens and values become decimal
 * strings, and session ids appear as in ZooKeeper's log. A `bigint` on its own, or in a copy such as `{ ...contender }`, needs
 * `String(value)`.
 *
 * A leader that only waits for `guard.signal` does not keep the process alive. The locks of a worker thread are released however
 * it ends. File tracing, as in standalone Next.js, finds the native addon.
 *
 * Under Bun and on Windows, an `exit` listener closes the clients. Your own `exit` listeners still have their locks only if you
 * add them before the first `connect`. Stop worker threads before `process.exit()` there, or their locks may remain until the
 * session times out.
 *
 * @packageDocumentation
 */

// First, so that its advice about bundles comes before any other failure.
import '../native.cjs'

import { Client } from './client.js'
import { Counter, UniqueNumbers } from './counter.js'
import { Election } from './election.js'
import { Group, Membership } from './group.js'
import { Guard } from './guard.js'
import { LockManager } from './locks.js'
import { MissGuard } from './miss_guard.js'
import { MultiMutex } from './multi_mutex.js'
import { Mutex } from './mutex.js'
import { Once, Turn } from './once.js'
import { PermitReservation } from './permit_reservation.js'
import { RateLimiter } from './rate_limiter.js'
import { ReentrantMutex } from './reentrant_mutex.js'
import { Semaphore } from './semaphore.js'
import { Shards } from './shards.js'
import { StripedCounter } from './striped_counter.js'
import { explainUnbound } from './unbound.js'
import { Value } from './value.js'
import { WindowCounter } from './window_counter.js'

// The classes are exported as types only: connect() makes clients, and a client makes everything else. Client is also a value, so
// that `new Client()` can say so.

export type { Access } from './access.js'
export type { AcquireOptions } from './acquire_options.js'
export type { State } from './client.js'
export { Client } from './client.js'
export { connect } from './connect.js'
export type {
  AddOptions,
  Counter,
  CounterOptions,
  ReadOptions,
  Reservation,
  UniqueNumbers,
  Versioned,
} from './counter.js'
export type { Duration, TemporalDuration } from './duration.js'
export type { Election, ElectionOptions } from './election.js'
export type { ArgumentKind } from './error.js'
export {
  AcquireTimeoutError,
  BadDataError,
  CancelledError,
  ClosedError,
  ConnectionLostError,
  CounterOverflowError,
  ForkedError,
  IndeterminateError,
  InternalError,
  InvalidArgumentError,
  JobNotDoneError,
  LockLostError,
  NotAuthorizedError,
  QuotaExceededError,
  SequenceExhaustedError,
  SessionExpiredError,
  UnsupportedError,
  WouldDeadlockError,
  ZkcoordError,
} from './error.js'
export type { Group, Member, Membership } from './group.js'
export type { Guard, NodeToken, WriteOptions } from './guard.js'
export type { Contender, InspectAllOptions, ObjectInfo, Queue } from './inspect.js'
export { keyPath } from './key_path.js'
export type {
  Lock,
  LockInfo,
  LockManager,
  LockManagerSnapshot,
  LockMode,
  LockOptions,
} from './locks.js'
export type { LogMessage } from './log.js'
export type { Metric, Metrics, Series } from './metrics.js'
export type { MissGuard, MissGuardOptions } from './miss_guard.js'
export type { MultiMutex, MultiMutexOptions } from './multi_mutex.js'
export type { Mutex, MutexOptions } from './mutex.js'
export type { JobStatus, Once, OnceOptions, Turn } from './once.js'
export { instrument } from './opentelemetry.js'
export type { Acl, CallOptions, ConnectOptions, Credentials, PermitOptions } from './options.js'
export { asOwner } from './owner.js'
export type { PermitReservation } from './permit_reservation.js'
export { registerMetrics } from './prometheus.js'
export type { Decision, LimitChange, RateLimiter, RateLimiterOptions, StoredLimitOptions } from './rate_limiter.js'
export type { ReentrantMutex, ReentrantMutexOptions } from './reentrant_mutex.js'
export type { RwLock, RwLockOptions } from './rw_lock.js'
export { type KerberosOptions, Sasl } from './sasl.js'
export type { Semaphore, SemaphoreOptions } from './semaphore.js'
export type { Shards, ShardsOptions } from './shards.js'
export { sharedClient } from './shared.js'
export type { HoldStats, WaitStats } from './stats.js'
export type { StripedCounter, StripedCounterOptions } from './striped_counter.js'
export type { SweepOptions, SweepReport } from './sweep.js'
export type { TlsOptions } from './tls.js'
export type { Stored, Value } from './value.js'
export type { WindowCounter, WindowCounterOptions } from './window_counter.js'

const locks = [LockManager, MultiMutex, Mutex, ReentrantMutex, Semaphore, Shards]
const counters = [Counter, StripedCounter, UniqueNumbers, Value, WindowCounter]
const groups = [Group, Membership]
const limits = [MissGuard, PermitReservation, RateLimiter]
for (const Class of [Client, Election, Guard, Once, Turn, ...locks, ...counters, ...limits, ...groups]) {
  explainUnbound(Class)
}
