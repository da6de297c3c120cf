// Options of connect() and of calls.

import * as check from './arguments.js'
import type { Duration } from './duration.js'
import { Sasl } from './sasl.js'
import { type TlsOptions, tlsOptions } from './tls.js'

/** Options of every call that waits. */
export interface CallOptions {
  /**
   * The maximum duration of the call in milliseconds, including the time in which no server can be reached. `0` tries
   * once. Without it, or with `Infinity`, the call waits forever.
   */
  timeout?: Duration | undefined
  /** Cancels the call, which then rejects with the signal's `reason`, as `fetch` does. */
  signal?: AbortSignal | undefined
}

/** Options of {@link Semaphore.acquire} and {@link RateLimiter.acquire}. */
export interface PermitOptions extends CallOptions {
  /** The number of permits to acquire, all at once. Default 1. */
  permits?: number | undefined
}

/**
 * The access control list of the nodes that a client makes. `'open'`: everybody has all rights. `'creator'`: only the
 * creator has rights. `'read'`: the creator has all rights, and everybody else may read.
 */
export type Acl = 'open' | 'creator' | 'read'

/** A scheme of authentication and its credentials. See {@link ConnectOptions.auth}. */
export type Credentials = readonly [scheme: string, credentials: string | Uint8Array]

/** Options of {@link connect}. */
export interface ConnectOptions {
  /**
   * The time in milliseconds after which the servers end the session, and release its locks, if they hear nothing from
   * this client: from 100 to 24 hours. The servers may grant less or more. Default 10 000.
   */
  sessionTimeout?: Duration | undefined
  /** The maximum duration of connecting, in milliseconds. Default 10 000. */
  connectTimeout?: Duration | undefined
  /**
   * The milliseconds for which `close` waits for running functions. A function that runs for longer after a planned stop (`leave`,
   * `resign`, the move of a shard, or `close`) keeps its lock, with a warning. From 0 to 24 h; by default 3/8 of the session timeout.
   * It never extends a lease or a `maxHold`.
   */
  gracePeriod?: Duration | undefined
  /** The text by which others recognize this client in a queue. Default `host:pid`. */
  identity?: string | undefined
  /**
   * The scheme and the credentials for authentication, for example `['digest', 'user:password']`, or an array of several such
   * pairs: the client then has the rights of all of them.
   */
  auth?: Credentials | readonly Credentials[] | undefined
  /** The login by DIGEST-MD5 or Kerberos. Servers without SASL are not used then. */
  sasl?: Sasl | undefined
  /**
   * The access control list of the nodes that this client makes. It is required with `auth` or `sasl`, and otherwise the default is
   * `'open'`. The other values require `auth`, `sasl` or a certificate.
   */
  acl?: Acl | undefined
  /**
   * Encrypts connections; `{}` selects all defaults. Without it connections are not encrypted, unless all servers in
   * `hosts` begin with `tcp+tls://`.
   */
  tls?: TlsOptions | undefined
  /**
   * The bytes that the paths of this client's ephemeral nodes may have in all; a call that needs one more node fails with a
   * {@link QuotaExceededError}. Default 2 000 000, which is enough for 25 000 locks like `/locks/orders/4711`. Servers do not start
   * again after a session with more than twice their `jute.maxbuffer`: raise that on all of them first, and give at most 1.9 times
   * its value.
   */
  maxEphemeralBytes?: number | undefined
  /**
   * `false` resolves at once, so that a program can start during an outage. The client is `'suspended'` until a server answers. Its
   * calls wait for that within their own timeouts, or follow their `onUnreachable`. It tries for ever, also if the servers refuse
   * it, and logs why after `connectTimeout`. Default `true`.
   */
  wait?: boolean | undefined
  /**
   * The path below which {@link Client.locks} keeps its locks. Nothing else should be stored there. Default `'/locks'`.
   */
  locksPath?: string | undefined
  /** Cancels the attempt, which then rejects with the signal's `reason`. */
  signal?: AbortSignal | undefined
}

/**
 * The limits that the caller has put on a call.
 *
 * @internal
 */
export interface Limits {
  /** The end of the caller's timeout, by `performance.now()`. */
  deadline?: number | undefined
  signal?: AbortSignal | undefined
}

/** @internal */
export interface CheckedCallOptions extends Limits {
  timeout: number | undefined
  deadline: number | undefined
  signal: AbortSignal | undefined
}

/**
 * Checks the options of every call; options named in `more` are allowed too and left to the caller to check.
 *
 * @internal
 */
export function callOptions<T extends CallOptions>(
  given: T | undefined,
  ...more: (keyof T & string)[]
): CheckedCallOptions {
  const options = check.options(given, ['timeout', 'signal', ...more])
  const timeout = check.milliseconds('timeout', options.timeout)
  const deadline = timeout === undefined ? undefined : performance.now() + timeout
  return { timeout, deadline, signal: check.abortSignal(options.signal) }
}

/**
 * Checks the options of a method that programs pass as a callback, as in `work().then(guard.release)`. The value of a promise or an
 * event is not meant for it. So only an `AbortSignal`, or a plain object with nothing but `timeout` and `signal`, counts.
 *
 * @internal
 */
export function callbackOptions(given: CallOptions | undefined): CheckedCallOptions {
  const isMeant = given instanceof AbortSignal || (isPlainObject(given) && Object.entries(given).every(isCallOption))
  return callOptions(isMeant ? given : undefined)
}

function isCallOption([name, value]: [string, unknown]): boolean {
  // The `signal` in the result of a child process is a name or null.
  if (name === 'signal') return value !== null && typeof value !== 'string'
  return name === 'timeout' || value === undefined
}

function isPlainObject(value: unknown): value is object {
  if (typeof value !== 'object' || value === null) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

/** @internal */
export function permitOptions(given: PermitOptions | undefined) {
  const { timeout, deadline, signal } = callOptions(given, 'permits')
  return { permits: permitCount(given), timeout, deadline, signal }
}

/** @internal */
export function permitCount({ permits = 1 }: PermitOptions = {}): number {
  return check.uint32('permits', permits)
}

const CONNECT_OPTIONS = [
  'sessionTimeout',
  'connectTimeout',
  'gracePeriod',
  'identity',
  'auth',
  'sasl',
  'acl',
  'locksPath',
  'tls',
  'maxEphemeralBytes',
  'wait',
  'signal',
] as const

/** @internal */
export function connectOptions(given: ConnectOptions | undefined, defaults = { wait: true }) {
  // The message shows the type only: the value may be a password.
  if (typeof given === 'string') throw check.invalid('options', typeof given, 'must be an object')
  const options = check.options(given, CONNECT_OPTIONS)
  const { sessionTimeout = 10_000, connectTimeout = 10_000, identity, auth, acl, tls, signal } = options
  const { gracePeriod, locksPath = '/locks', maxEphemeralBytes, sasl, wait = defaults.wait } = options
  return {
    native: {
      sessionTimeout: check.milliseconds('sessionTimeout', sessionTimeout) ?? Infinity,
      connectTimeout: check.milliseconds('connectTimeout', connectTimeout) ?? Infinity,
      ...(gracePeriod !== undefined && { gracePeriod: check.duration('gracePeriod', gracePeriod) }),
      ...(identity !== undefined && { identity: check.text('identity', identity) }),
      auth: auth === undefined ? [] : allCredentials(auth),
      ...(acl !== undefined && { acl: check.word('acl', acl, ['open', 'creator', 'read']) }),
      wait: check.boolean('wait', wait),
      ...(sasl !== undefined && { sasl: Sasl.native(sasl) }),
      ...(tls !== undefined && { tls: tlsOptions(tls) }),
      ...(maxEphemeralBytes !== undefined && {
        maxEphemeralBytes: check.uint32('maxEphemeralBytes', maxEphemeralBytes),
      }),
    },
    locksPath: check.path('locksPath', locksPath),
    signal: check.abortSignal(signal),
  }
}

function allCredentials(auth: NonNullable<ConnectOptions['auth']>) {
  const isList = Array.isArray(auth) && auth.every((one) => Array.isArray(one))
  const all: readonly unknown[] = isList ? auth : [auth]
  return Array.from(all, (one) => credentials(one as Credentials))
}

function credentials(auth: Credentials) {
  // The messages show the type only: the value may be a password.
  if (!Array.isArray(auth) || auth.length !== 2) {
    throw check.invalid('auth', typeof auth, 'must be [scheme, credentials]')
  }
  const [scheme, secret] = auth
  if (typeof secret !== 'string' && !(secret instanceof Uint8Array)) {
    throw check.invalid('auth (credentials)', typeof secret, 'must be a string or a Uint8Array')
  }
  if (typeof scheme !== 'string') throw check.invalid('auth (scheme)', typeof scheme, 'must be a string')
  if (!scheme.isWellFormed() || scheme.includes('\0')) {
    throw check.invalid('auth (scheme)', '...', 'must not contain lone surrogates or U+0000', 'value')
  }
  return { scheme, credentials: Buffer.from(secret) }
}
