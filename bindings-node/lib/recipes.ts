// Checks the arguments of each recipe, and makes it.

import type { Client, CounterOptions as NativeCounterOptions, OnceOptions as NativeOnceOptions } from '../native.cjs'
import * as check from './arguments.js'
import { Counter, type CounterOptions } from './counter.js'
import { Election, type ElectionOptions } from './election.js'
import { Group } from './group.js'
import { MissGuard, type MissGuardOptions, missGuardOptions } from './miss_guard.js'
import { MultiMutex, type MultiMutexOptions } from './multi_mutex.js'
import { Mutex, type MutexOptions } from './mutex.js'
import { Once, type OnceOptions } from './once.js'
import { unwrap } from './op.js'
import { RateLimiter, type RateLimiterOptions, type StoredLimitOptions } from './rate_limiter.js'
import { ReentrantMutex, type ReentrantMutexOptions } from './reentrant_mutex.js'
import { RwLock, type RwLockOptions } from './rw_lock.js'
import { Semaphore, type SemaphoreOptions } from './semaphore.js'
import { Shards, type ShardsOptions } from './shards.js'
import type { Subject, Tracing } from './span.js'
import { StripedCounter, type StripedCounterOptions } from './striped_counter.js'
import { Value } from './value.js'
import { WindowCounter, type WindowCounterOptions } from './window_counter.js'

/** @internal */
export class Recipes {
  readonly #native: Client
  readonly #tracing: Tracing
  readonly #closing: AbortSignal

  constructor(native: Client, tracing: Tracing, closing: AbortSignal) {
    this.#native = native
    this.#tracing = tracing
    this.#closing = closing
  }

  mutex(path: string, options?: MutexOptions): Mutex {
    const given = check.options(options, ['scheme', 'handoff', 'linger', ...LABELS])
    const { handoff = 0, linger = 0 } = given
    const checked = [schemeOf(given), check.uint32('handoff', handoff), check.duration('linger', linger)] as const
    const native = unwrap(this.#native.mutex(check.text('path', path), ...checked, labelsOf(given)))
    return new Mutex(native, this.#subject('mutex', [path], given))
  }

  reentrantMutex(path: string, options?: ReentrantMutexOptions): ReentrantMutex {
    const given = check.options(options, ['scheme', ...LABELS])
    const native = unwrap(this.#native.reentrantMutex(check.text('path', path), schemeOf(given), labelsOf(given)))
    return new ReentrantMutex(native, this.#subject('reentrant_mutex', [path], given))
  }

  rwLock(path: string, options?: RwLockOptions): RwLock {
    const given = check.options(options, ['scheme', ...LABELS])
    const native = unwrap(this.#native.rwLock(check.text('path', path), schemeOf(given), labelsOf(given)))
    return new RwLock(native, this.#subject('rw_lock', [path], given))
  }

  semaphore(path: string, options: SemaphoreOptions): Semaphore {
    const given = check.options<SemaphoreOptions>(options, ['permits', ...LABELS])
    const permits = check.uint32('semaphore.permits', given.permits)
    const native = unwrap(this.#native.semaphore(check.text('path', path), permits, labelsOf(given)))
    return new Semaphore(native, this.#subject('semaphore', [path], given))
  }

  multiMutex(paths: readonly string[], options?: MultiMutexOptions): MultiMutex {
    const given = check.options(options, ['scheme', ...LABELS])
    if (!Array.isArray(paths) || paths.length === 0) {
      throw check.invalid('paths', paths, 'must be an array of at least one path')
    }
    const checked = Array.from(paths as readonly string[], (path) => check.text('paths', path))
    const native = unwrap(this.#native.multiMutex(checked, schemeOf(given), labelsOf(given)))
    return new MultiMutex(native, checked, this.#subject('multi_mutex', checked, given))
  }

  once(path: string, options?: OnceOptions): Once {
    const checked = onceOptions(options)
    return new Once(unwrap(this.#native.once(check.text('path', path), checked, nameOf(options))), path, options)
  }

  group(path: string): Group {
    return new Group(unwrap(this.#native.group(check.text('path', path))), path)
  }

  election(path: string, options?: ElectionOptions): Election {
    const given = check.options(options, ['scheme', ...LABELS])
    return new Election(unwrap(this.#native.election(check.text('path', path), schemeOf(given), labelsOf(given))), path)
  }

  shards(path: string, options: ShardsOptions): Shards {
    const given = check.options<ShardsOptions>(options, ['count', ...LABELS])
    const count = check.uint32('count', given.count)
    const native = unwrap(this.#native.shards(check.text('path', path), count, labelsOf(given)))
    return new Shards(native, path, this.#closing)
  }

  counter(path: string, options?: CounterOptions): Counter {
    const checked = counterOptions(options)
    return new Counter(unwrap(this.#native.counter(check.text('path', path), checked, nameOf(options))), path)
  }

  value(path: string): Value {
    return new Value(unwrap(this.#native.value(check.text('path', path))), path)
  }

  stripedCounter(path: string, options?: StripedCounterOptions): StripedCounter {
    const { flushInterval = 100 } = check.options(options, ['flushInterval', 'name'])
    const interval = check.duration('flushInterval', flushInterval)
    const native = unwrap(this.#native.stripedCounter(check.text('path', path), interval, nameOf(options)))
    return new StripedCounter(native, path)
  }

  windowCounter(path: string, options?: WindowCounterOptions): WindowCounter {
    const { window = 60_000, buckets = 60, max } = check.options(options, ['window', 'buckets', 'max', 'name'])
    const checked = [
      check.duration('windowCounter.window', window),
      check.uint32('buckets', buckets),
      max === undefined ? undefined : check.uint64('max', max),
    ] as const
    const native = unwrap(this.#native.windowCounter(check.text('path', path), ...checked, nameOf(options)))
    return new WindowCounter(native, path)
  }

  rateLimiter(path: string, options?: RateLimiterOptions | StoredLimitOptions): RateLimiter {
    const checked = rateLimiterOptions(options)
    const native = unwrap(this.#native.rateLimiter(check.text('path', path), ...checked, nameOf(options)))
    return new RateLimiter(native, path)
  }

  missGuard(path: string, options?: MissGuardOptions): MissGuard {
    const checked = missGuardOptions(options)
    return new MissGuard(unwrap(this.#native.missGuard(check.text('path', path), checked, nameOf(options))), path)
  }

  #subject(kind: string, paths: string[], { name }: { name?: string | undefined }): Subject {
    return { tracing: this.#tracing, kind, name, paths }
  }
}

function schemeOf({ scheme }: RwLockOptions): 'curator' | 'kazoo' | undefined {
  return scheme === undefined ? undefined : check.word('scheme', scheme, ['curator', 'kazoo'] as const)
}

const LABELS = ['identity', 'name'] as const

function labelsOf({ identity, name }: Pick<MutexOptions, 'identity' | 'name'>): {
  identity?: string
  name?: string
} {
  return {
    ...(identity !== undefined && { identity: check.text('identity', identity) }),
    ...(name !== undefined && { name: check.text('name', name) }),
  }
}

function nameOf({ name }: { name?: string | undefined } = {}): string | undefined {
  return name === undefined ? undefined : check.text('name', name)
}

function onceOptions(options: OnceOptions | undefined): NativeOnceOptions {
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

function counterOptions(options: CounterOptions | undefined): NativeCounterOptions {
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

function rateLimiterOptions(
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
