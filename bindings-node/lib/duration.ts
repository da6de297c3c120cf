// Durations. This file does not name `Temporal`, so the package loads, and its types check, without it.

/** The fields of a `Temporal.Duration`, which may come from a polyfill. */
export interface TemporalDuration {
  readonly [Symbol.toStringTag]: 'Temporal.Duration'
  readonly years: number
  readonly months: number
  readonly weeks: number
  readonly days: number
  readonly hours: number
  readonly minutes: number
  readonly seconds: number
  readonly milliseconds: number
  readonly microseconds: number
  readonly nanoseconds: number
}

/** A number of milliseconds, or a `Temporal.Duration` without months and years. A day has 24 hours. */
export type Duration = number | TemporalDuration

/** @internal */
export function isTemporalDuration(value: unknown): value is TemporalDuration {
  return Object.prototype.toString.call(value) === '[object Temporal.Duration]'
}

/**
 * Returns the milliseconds of a duration, leaving out its months and years.
 *
 * @internal
 */
export function totalMilliseconds(duration: TemporalDuration): number {
  const hours = (duration.weeks * 7 + duration.days) * 24 + duration.hours
  const seconds = (hours * 60 + duration.minutes) * 60 + duration.seconds
  return seconds * 1_000 + duration.milliseconds + duration.microseconds / 1e3 + duration.nanoseconds / 1e6
}
