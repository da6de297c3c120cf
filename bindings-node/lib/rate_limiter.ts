// A rate limiter: a number of permits in any interval of a given length, shared by all clients.

import type { DecisionValues, RateLimiter as NativeRateLimiter } from '../native.cjs'
import * as check from './arguments.js'
import type { Duration } from './duration.js'
import { call } from './op.js'
import { type CallOptions, callOptions, type PermitOptions, permitOptions } from './options.js'
import { PermitReservation } from './permit_reservation.js'
import { WaitStats } from './stats.js'
import { bindToThread } from './thread.js'

/**
 * Options of {@link Client.rateLimiter}. No call is granted beyond these numbers, unless {@link RateLimiter.update} has set a
 * limit for all. If clients give different numbers, the strictest apply to all, until no client has asked for permits with them
 * for 20 seconds. A client whose limiters alternate between periods on one path gets the stricter limit too.
 */
export interface RateLimiterOptions {
  /**
   * The number of permits that may be used at once after an idle time. Default: `permits`. After these, none is granted until
   * `per * burst / permits` has passed since then; from then on permits are granted evenly while callers wait. With 100
   * permits per second and a burst of 10, at most 10 are used in any tenth of a second. With a larger number, more than
   * `permits` may be used at once, at the same rate in the long run.
   */
  burst?: number | undefined
  /**
   * The number of permits that may be used in any interval of length `per`. A fraction makes the interval longer: 0.5 per
   * second is one in two seconds.
   */
  permits: number
  /** The length of the interval in milliseconds. Default 1 000. */
  per?: Duration | undefined
  /**
   * The outcome of a call when no server answers. `'raise'`, the default: the call rejects, or waits for a connection if it waits at
   * all. `'allow'` and `'deny'`: it is answered as if there were no limit, or as if it were exhausted; `acquire` when no
   * server could be reached for a quarter of the session timeout, or at its own timeout. A frozen server takes up to twice as long
   * to notice, and an `acquire` that times out in the first quarter rejects.
   */
  onUnreachable?: 'raise' | 'allow' | 'deny' | undefined
  /** Its label in metrics. */
  name?: string | undefined
}

/** Options of {@link Client.rateLimiter} without numbers: it uses the stored limit, and takes no permits while there is none. */
export type StoredLimitOptions = Pick<RateLimiterOptions, 'onUnreachable' | 'name'> &
  Partial<Record<'permits' | 'per' | 'burst', never>>

/**
 * The answer of {@link RateLimiter.check} and {@link RateLimiter.peek}. Its numbers are those of the node when
 * this client last saw it, at most a few seconds ago, and after its own calls.
 */
export interface Decision {
  /** `true` if the permits were granted, or for a peek: would have been. */
  readonly allowed: boolean
  /** The permits of each interval of the limit in force, which may be another client's. */
  readonly limit: number
  /** The number of permits that are still free. */
  readonly remaining: number
  /** The milliseconds after which the permits are free if nobody else takes them. 0 if the call was allowed. */
  readonly retryAfter: number
  /** The milliseconds after which all permits are free if nobody takes any. */
  readonly resetAfter: number
  /** The interval of the limit in force, in milliseconds. */
  readonly per: number
  /** `true` if no server responded, so `onUnreachable` decided, or if the call timed out. The numbers then mean nothing. */
  readonly degraded: boolean
  /**
   * Returns `RateLimit-Limit`, `RateLimit-Remaining`, `RateLimit-Reset` and, if refused, `Retry-After`. Times are rounded up to
   * whole seconds, and are equal in a refusal. A degraded decision has no `RateLimit` headers.
   */
  headers(): Record<string, string>
}

function toDecision([allowed, limit, remaining, retryAfter, resetAfter, per, degraded]: DecisionValues): Decision {
  const decision = { allowed, limit, remaining, retryAfter, resetAfter, per, degraded }
  const seconds = (milliseconds: number): string => String(Math.ceil(milliseconds / 1_000))
  const headers: Decision['headers'] = () => ({
    ...(!decision.degraded && {
      'RateLimit-Limit': String(decision.limit),
      'RateLimit-Remaining': String(Math.min(decision.remaining, decision.limit)),
      'RateLimit-Reset': seconds(decision.allowed ? decision.resetAfter : decision.retryAfter),
    }),
    ...(!decision.allowed && { 'Retry-After': seconds(decision.retryAfter) }),
  })
  // Not enumerable, so that a decision can be compared, cloned and sent to a worker as plain data.
  return Object.defineProperty(decision, 'headers', { value: headers }) as Decision
}

/** The argument of {@link RateLimiter.update}: what it does not contain stays as it is. */
export interface LimitChange extends CallOptions {
  /** The number of permits that may be used in any interval of length `per`. May have a fraction. */
  permits?: number | undefined
  /** The length of the interval in milliseconds. */
  per?: Duration | undefined
  /** The number of permits that may be used at once. */
  burst?: number | undefined
}

/**
 * Limits the rate of events of all clients together. Made by {@link Client.rateLimiter}. The first use makes the node.
 *
 * Time is measured by the clock of ZooKeeper's leader. The limit is never exceeded. At full load about 2 % fewer permits
 * are granted, and fewer still if `per` is shorter than a hundred round trips. Within a client, permits are granted in
 * order of arrival, and a waiter for many permits is not overtaken. Permits are used up, not released.
 *
 * @example
 * ```ts
 * const limiter = client.rateLimiter('/limits/api', { permits: 100, per: 1_000 })
 * if (!(await limiter.tryAcquire())) return response.writeHead(429).end()
 * ```
 */
export class RateLimiter {
  readonly #native: NativeRateLimiter

  /** @internal */
  constructor(native: NativeRateLimiter, path: string) {
    bindToThread(this, { path })
    this.#native = native
  }

  /**
   * Waits until permits may be used, all at once. Rejects as soon as it is known that they will not be available within
   * the timeout. Keeps the process alive while it waits. Permits that were granted to an aborted call go to the next
   * caller, or are lost.
   *
   * @param options - `permits` (default 1), `timeout` in milliseconds, and `signal`
   * @throws {@link AcquireTimeoutError} if the permits are not available within the timeout: none were used, and its
   *   `retryAfter` tells when to try again.
   *   {@link InvalidArgumentError} if `permits` is more than the limit allows;
   *   {@link BadDataError}, {@link NotAuthorizedError}, {@link QuotaExceededError}, {@link ClosedError}; the signal's
   *   reason
   *
   * @example
   * ```ts
   * await limiter.acquire({ timeout: 5_000 })
   * await fetch(url)
   * ```
   */
  async acquire(options?: PermitOptions): Promise<void> {
    const checked = permitOptions(options)
    await call(checked, (timeout) => this.#native.acquire(checked.permits, timeout))
  }

  /**
   * Waits as {@link RateLimiter.acquire} does, and returns the permits as an estimate that can be settled later.
   * Unlike `acquire`, it can be overtaken by other clients while it waits.
   *
   * @param permits - the estimate, at most the burst
   * @param options - `timeout` in milliseconds, and `signal`
   * @throws the errors of {@link RateLimiter.acquire}
   *
   * @example
   * ```ts
   * const reservation = await limiter.reserve(40, { timeout: 5_000 })
   * await reservation.settle(25) // the other 15 are free again
   * ```
   */
  async reserve(permits: number, options?: CallOptions): Promise<PermitReservation> {
    const count = check.uint32('permits', permits)
    const native = await call(callOptions(options), (timeout) => this.#native.reserve(count, timeout))
    return new PermitReservation(native, count)
  }

  /**
   * Uses permits if they are available now, all or none. In most cases a `false` costs no round trip.
   *
   * @param options - `permits` (default 1), `timeout` in milliseconds, for the server's answer, and `signal`
   * @returns `true` if the permits were available
   * @throws {@link ConnectionLostError} if the server has to be asked and there is no connection; otherwise the errors of
   *   {@link RateLimiter.acquire}
   */
  async tryAcquire(options?: PermitOptions): Promise<boolean> {
    const checked = permitOptions(options)
    return await call(checked, (timeout) => this.#native.tryAcquire(checked.permits, timeout))
  }

  /**
   * Uses permits if they are available now, as {@link RateLimiter.tryAcquire} does, and tells what to answer.
   *
   * @param options - `permits` (default 1), `timeout` in milliseconds, for the server's answer, and `signal`
   * @returns whether they were available, how many are left, and when to try again
   * @throws the errors of {@link RateLimiter.tryAcquire}
   *
   * @example
   * ```ts
   * const decision = await limiter.check()
   * if (!decision.allowed) return response.writeHead(429, decision.headers()).end()
   * ```
   */
  async check(options?: PermitOptions): Promise<Decision> {
    const checked = permitOptions(options)
    return toDecision(await call(checked, (timeout) => this.#native.check(checked.permits, timeout)))
  }

  /** Returns what {@link RateLimiter.check} would, and uses nothing. */
  async peek(options?: PermitOptions): Promise<Decision> {
    const checked = permitOptions(options)
    return toDecision(await call(checked, (timeout) => this.#native.peek(checked.permits, timeout)))
  }

  /**
   * Changes the limit for all clients while they run. It then holds until the next update, whatever the programs give. An
   * update without any value, `{}`, ends that: the programs' own numbers apply again.
   *
   * @param change - `permits`, `per` in milliseconds, and `burst`; also `timeout` and `signal`
   *
   * @example
   * ```ts
   * await limiter.update({ permits: 50 })
   * ```
   */
  async update(change: LimitChange): Promise<void> {
    const checked = callOptions(change, 'permits', 'per', 'burst')
    const { permits, per, burst } = change ?? {}
    const values = [
      permits === undefined ? undefined : check.amount('rateLimiter.permits', permits),
      per === undefined ? undefined : check.duration('per', per),
      burst === undefined ? undefined : check.uint32('burst', burst),
    ] as const
    await call(checked, (timeout) => this.#native.update(...values, timeout))
  }

  /**
   * Forgets the permits that all clients have used or reserved, so that a whole burst is available. Ends a pause.
   *
   * @param options - `timeout` in milliseconds, and `signal`
   */
  async reset(options?: CallOptions): Promise<void> {
    await call(callOptions(options), (timeout) => this.#native.reset(timeout))
  }

  /**
   * Grants no permits to any client for a while, for example to obey an upstream's `Retry-After`. Of two pauses the later end
   * counts, and {@link RateLimiter.reset} ends both. For up to three seconds other clients may still grant permits that they had
   * reserved. A limiter that was made without numbers needs a stored limit.
   *
   * @param duration - in milliseconds, at most 31 days; 0 does nothing
   * @param options - `timeout` in milliseconds, and `signal`
   *
   * @example
   * ```ts
   * await limiter.pause(500, { timeout: 2_000 })
   * ```
   */
  async pause(duration: Duration, options?: CallOptions): Promise<void> {
    const milliseconds = check.duration('pause.duration', duration)
    await call(callOptions(options), (timeout) => this.#native.pause(milliseconds, timeout))
  }

  /** Returns statistics of the waits in `acquire`. Costs no round trip. */
  stats(): WaitStats {
    return new WaitStats(this.#native.stats())
  }
}
