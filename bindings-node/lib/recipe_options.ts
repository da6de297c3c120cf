// Checks the options of the recipes, and converts them for the addon.

import type { CounterOptions as NativeCounterOptions, OnceOptions as NativeOnceOptions } from '../native.cjs'
import * as check from './arguments.js'
import type { CounterOptions } from './counter.js'
import type { MutexOptions } from './mutex.js'
import type { OnceOptions } from './once.js'
import type { RateLimiterOptions, StoredLimitOptions } from './rate_limiter.js'
import type { RwLockOptions } from './rw_lock.js'

/** @internal */
export function schemeOf({ scheme = 'curator' }: RwLockOptions): 'curator' | 'kazoo' {
  return check.word('scheme', scheme, ['curator', 'kazoo'])
}

/** @internal */
export const LABELS = ['identity', 'name'] as const

/** @internal */
export function labelsOf({ identity, name }: Pick<MutexOptions, 'identity' | 'name'>): {
  identity?: string
  name?: string
} {
  return {
    ...(identity !== undefined && { identity: check.text('identity', identity) }),
    ...(name !== undefined && { name: check.text('name', name) }),
  }
}

/** @internal */
export function nameOf({ name }: { name?: string | undefined } = {}): string | undefined {
  return name === undefined ? undefined : check.text('name', name)
}

/** @internal */
export function onceOptions(options: OnceOptions | undefined): NativeOnceOptions {
  const {
    every,
    schedule,
    tz,
    maxDelay,
    attempts,
    key,
    on = 'success',
  } = check.options(options, ['every', 'schedule', 'tz', 'maxDelay', 'attempts', 'key', 'on', 'name'])
  return {
    ...(every !== undefined && { every: check.duration('every', every) }),
    ...(schedule !== undefined && { schedule: check.text('schedule', schedule) }),
    ...(tz !== undefined && { tz: check.text('tz', tz) }),
    ...(maxDelay !== undefined && { maxDelay: check.duration('maxDelay', maxDelay) }),
    ...(attempts !== undefined && { attempts: check.uint32('attempts', attempts) }),
    ...(key !== undefined && { key: check.text('key', key) }),
    countsFromStart: check.word('on', on, ['success', 'start']) === 'start',
  }
}

/** @internal */
export function counterOptions(options: CounterOptions | undefined): NativeCounterOptions {
  const given = check.options(options, ['format', 'default', 'min', 'max', 'exactlyOnce', 'name'])
  const { format, default: initial = 0n, min, max, exactlyOnce = true } = given
  return {
    ...(format !== undefined && { format: check.word('format', format, ['i64', 'i32', 'text']) }),
    default: check.int64('default', initial),
    ...(min !== undefined && { min: check.int64('min', min) }),
    ...(max !== undefined && { max: check.int64('max', max) }),
    exactlyOnce: check.boolean('exactlyOnce', exactlyOnce),
  }
}

/** @internal */
export function rateLimiterOptions(
  options: RateLimiterOptions | StoredLimitOptions | undefined,
): readonly [permits: number | undefined, per: number, burst: number | undefined, onUnreachable: string] {
  const names = ['permits', 'per', 'burst', 'onUnreachable', 'name'] as const
  const given = check.options(options as RateLimiterOptions | undefined, names)
  const { permits, per = 1_000, burst, onUnreachable = 'raise' } = given
  // `permits: undefined` is more likely a missing setting than a wish for the stored limit.
  const hasNumbers = ['permits', 'per', 'burst'].some((name) => name in (options ?? {}))
  return [
    hasNumbers ? check.amount('rateLimiter.permits', permits) : undefined,
    check.duration('per', per),
    burst === undefined ? undefined : check.uint32('burst', burst),
    check.word('onUnreachable', onUnreachable, ['raise', 'allow', 'deny']),
  ] as const
}
