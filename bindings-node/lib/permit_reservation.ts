// Permits of a rate limiter that were taken as an estimate.

import type { PermitReservation as NativePermitReservation } from '../native.cjs'
import * as check from './arguments.js'
import { call } from './op.js'
import { type CallOptions, callOptions } from './options.js'
import { bindToThread } from './thread.js'

/**
 * Permits that were taken as an estimate. Made by {@link RateLimiter.reserve}. Call {@link PermitReservation.settle} when the
 * real cost is known. A reservation that is never settled costs its estimate.
 *
 * @example
 * ```ts
 * const reservation = await limiter.reserve(40, { timeout: 5_000 })
 * await reservation.settle(25)
 * ```
 */
export class PermitReservation {
  readonly #native: NativePermitReservation
  /** The estimate: the number of permits that were reserved. */
  readonly permits: number
  /** `true` if no server responded, so `onUnreachable` granted the permits. Settling frees none then. */
  readonly degraded: boolean

  /** @internal */
  constructor(native: NativePermitReservation, permits: number) {
    bindToThread(this)
    this.#native = native
    this.permits = permits
    this.degraded = native.degraded()
  }

  /**
   * Reports how many permits the call really used. Below the estimate, the rest of this reservation's permits becomes free, if
   * they still count. Above it, the excess counts from now for one interval, even beyond the limit. It never waits for permits.
   * If the limiter's `onUnreachable` is `'allow'` or `'deny'`, an outage does not reject, and the estimate may stand.
   *
   * @param used - the real cost, an integer of 0 or more
   * @param options - `timeout` in milliseconds, by default a quarter of the session timeout, and `signal`
   * @throws {@link InvalidArgumentError} if the reservation is already settled; {@link IndeterminateError} if the request was
   *   sent and not answered, after which it counts as settled; otherwise the errors of {@link RateLimiter.tryAcquire}, after
   *   which the call may be repeated
   */
  async settle(used: number, options?: CallOptions): Promise<void> {
    const count = check.uint32('used', used)
    await call(callOptions(options), (timeout) => this.#native.settle(count, timeout))
  }
}
