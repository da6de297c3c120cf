// Checks of arguments, for callers that do not use TypeScript and for rules that types cannot express. Each check returns
// the value or throws an InvalidArgumentError. Numbers are only checked to fit the core's types; a `key` names an argument as
// core/src/ranges.rs does, in camel case.

import { inspect } from 'node:util'
import { isDate, isGeneratorFunction, isGeneratorObject, isMap, isPromise, isUint8Array } from 'node:util/types'

import native from '../native.cjs'
import { type Duration, isTemporalDuration, totalMilliseconds } from './duration.js'
import { type ArgumentKind, argumentError, type InvalidArgumentError } from './error.js'
import { refuseIfLazy } from './lazy_result.js'

/**
 * Makes the error for an argument that is not acceptable.
 *
 * @internal
 */
export function invalid(
  argument: string,
  value: unknown,
  problem: string,
  kind: ArgumentKind = 'type',
): InvalidArgumentError {
  const error = argumentError(`${argument} ${shown(value)}: ${problem}`, { name: argument, value, kind })
  // A stack has ten frames, and the caller should be among them.
  Error.captureStackTrace(error, invalid)
  return error
}

/** Makes the error for a value that is not the right kind of number. */
function badNumber(key: string, value: unknown, problem: string): InvalidArgumentError {
  return invalid(key.replace(/.*\./, ''), value, problem, typeof value === 'number' ? 'range' : 'type')
}

/** Returns the core's range of an argument, if it is narrower than that of its type. */
function requirement(key: string): string | null {
  return native.requirement(key.replace(/[A-Z]/g, '_$&').toLowerCase())
}

function shown(value: unknown): string {
  return inspect(value, { depth: 0, maxStringLength: 60, maxArrayLength: 6, breakLength: Infinity })
}

/**
 * Checks that an options object has no other properties than `names`. A call with a misspelt `timeout` should not wait
 * forever. A bare `AbortSignal` stands for `{ signal }`.
 *
 * @internal
 */
export function options<T extends object>(
  value: T | undefined,
  names: readonly (keyof T & string)[],
  argument = 'options',
): T | Record<keyof T, undefined> {
  if (value === undefined) return {} as Record<keyof T, undefined>
  if (typeof value !== 'object' || value === null) throw invalid(argument, value, 'must be an object')
  // The checks for other kinds of objects are native calls, which cost more than all the rest.
  if (Object.getPrototypeOf(value) !== Object.prototype) {
    if (value instanceof AbortSignal) return options({ signal: value } as T, names, argument)
    // These have no properties to refuse, so they would pass for empty options.
    if (isDate(value) || isMap(value) || isPromise(value) || isTemporalDuration(value))
      throw invalid(argument, value.constructor, 'must be a plain object')
  }
  for (const name of Object.keys(value) as (keyof T & string)[]) {
    if (names.includes(name) || value[name] === undefined) continue
    // The message does not show the value, which may be a password.
    const message = `${argument}.${name}: there is no such option; the options are ${names.join(', ')}`
    throw argumentError(message, { name: `${argument}.${name}`, kind: 'value' })
  }
  return value
}

/**
 * Checks a duration, and returns its milliseconds; `undefined` and `Infinity` mean forever.
 *
 * @internal
 */
export function milliseconds(argument: string, value: Duration | undefined): number | undefined {
  return value === undefined || value === Infinity ? undefined : duration(argument, value)
}

/**
 * Checks a finite duration, and returns its milliseconds.
 *
 * @internal
 */
export function duration(key: string, value: Duration | undefined): number {
  if (typeof value !== 'number') {
    if (!isTemporalDuration(value))
      throw badNumber(key, value, 'must be a number of milliseconds or a Temporal.Duration')
    if (value.years === 0 && value.months === 0) return duration(key, totalMilliseconds(value))
    throw invalid(key.replace(/.*\./, ''), String(value), 'must have no months or years, whose lengths vary', 'range')
  }
  if (value >= 0 && value < Infinity) return value
  throw badNumber(key, value, requirement(key) ?? 'must be a number of milliseconds, 0 or more')
}

/**
 * Checks a finite amount, which may have a fraction.
 *
 * @internal
 */
export function amount(key: string, value: number | undefined): number {
  if (typeof value !== 'number') throw badNumber(key, value, 'must be a number')
  if (value >= 0 && value < Infinity) return value
  throw badNumber(key, value, requirement(key) ?? 'must be 0 or more')
}

/** @internal */
export function boolean(argument: string, value: boolean): boolean {
  if (typeof value === 'boolean') return value
  throw invalid(argument, value, 'must be true or false')
}

/**
 * Checks a function that does its work when it is called.
 *
 * @internal
 */
export function callable<F>(argument: string, value: F): F {
  if (typeof value !== 'function') throw invalid(argument, value, 'must be a function')
  if (!isGeneratorFunction(value)) return value
  throw invalid(argument, value, 'must not be a generator function: calling it does nothing yet')
}

/**
 * Checks the settled result of a function that works under a lock, which is released next.
 *
 * @internal
 */
export function finished<T>(argument: string, result: T): T {
  refuseIfLazy(argument, result)
  return notGenerator(argument, result)
}

/**
 * Checks the settled result of a function. A generator has not done its work yet.
 *
 * @internal
 */
export function notGenerator<T>(argument: string, result: T): T {
  if (!isGeneratorObject(result)) return result
  const problem = 'returned a generator, so its work has not been done: iterate over it in the function'
  throw argumentError(`${argument}: ${problem}`, { name: argument, kind: 'type' })
}

/** @internal */
export function abortSignal(value: AbortSignal | undefined): AbortSignal | undefined {
  if (value === undefined) return undefined
  // An object that only resembles one would fail after the call has begun, and leave behind what it acquires.
  const { throwIfAborted, addEventListener, removeEventListener } = (value ?? {}) as Partial<AbortSignal>
  const methods = [throwIfAborted, addEventListener, removeEventListener]
  if (methods.every((method) => typeof method === 'function')) return value
  throw invalid('signal', value, 'must be an AbortSignal')
}

/**
 * Checks a string that can be written as UTF-8.
 *
 * @internal
 */
export function unicode(argument: string, value: string, expected = 'a string'): string {
  if (typeof value !== 'string') throw invalid(argument, value, `must be ${expected}`)
  if (!value.isWellFormed()) throw invalid(argument, value, 'must not contain a lone surrogate', 'value')
  return value
}

/**
 * Checks a string without U+0000.
 *
 * @internal
 */
export function text(argument: string, value: string): string {
  if (!unicode(argument, value).includes('\0')) return value
  throw invalid(argument, value, 'must not contain the character U+0000', 'value')
}

/**
 * Checks the argument `hosts`. The message does not show a value that may contain a password: one with an `@` or a `=`, or an
 * object, such as the options.
 *
 * @internal
 */
export function hosts(value: string): string {
  const isText = typeof value === 'string' && value.isWellFormed() && !value.includes('\0')
  if (isText) return value
  if (!/[@=]/.test(inspect(value))) {
    const hasObject = [value as unknown].flat().some((part) => typeof part === 'object' && part !== null)
    if (hasObject) throw invalid('hosts', typeof value, 'must be a string')
    return text('hosts', value)
  }
  const message = 'hosts: must be a string without credentials, lone surrogates and U+0000'
  throw argumentError(message, { name: 'hosts', kind: 'value' })
}

/**
 * Checks that a path is absolute. The core checks the paths that are made from it by ZooKeeper's other rules.
 *
 * @internal
 */
export function path(argument: string, value: string): string {
  if (/^(\/[^/]+)+$/.test(text(argument, value))) return value
  throw invalid(argument, value, "must be an absolute path, for example '/locks'", 'value')
}

/**
 * Checks that a string is one of `words`.
 *
 * @internal
 */
export function word<T extends string>(argument: string, value: T, words: readonly T[]): T {
  if (words.includes(value)) return value
  throw invalid(argument, value, `must be ${words.map((word) => `'${word}'`).join(' or ')}`, 'value')
}

/**
 * Returns the data for a node: bytes as they are, a string as UTF-8.
 *
 * @internal
 */
export function bytes(argument: string, value: string | Uint8Array): Uint8Array {
  return isUint8Array(value) ? value : Buffer.from(unicode(argument, value, 'a string or a Uint8Array'))
}

/**
 * Checks an unsigned 32-bit integer.
 *
 * @internal
 */
export function uint32(key: string, value: number | undefined): number {
  if (value === undefined || !Number.isInteger(value)) throw badNumber(key, value, 'must be an integer')
  if (value >>> 0 === value) return value
  throw badNumber(key, value, requirement(key) ?? `must be from 0 to ${2 ** 32 - 1}`)
}

/**
 * Checks the version of a node, or -1 in place of one.
 *
 * @internal
 */
export function version(value: number): number {
  if (Number.isInteger(value) && value >= -1 && value < 2 ** 31) return value
  throw badNumber('version', value, `must be an integer from -1 to ${2 ** 31 - 1}`)
}

/**
 * Checks the value of a counter.
 *
 * @internal
 */
export function int64(argument: string, value: bigint | number): bigint {
  const integer = toInteger(argument, value)
  if (BigInt.asIntN(64, integer) === integer) return integer
  throw invalid(argument, value, 'must fit into 64 bits with sign', 'range')
}

/**
 * Checks a number of events.
 *
 * @internal
 */
export function uint64(argument: string, value: bigint | number): bigint {
  const integer = toInteger(argument, value)
  if (BigInt.asUintN(64, integer) === integer) return integer
  throw invalid(argument, value, 'must be 0 or more, and fit into 64 bits', 'range')
}

function toInteger(argument: string, value: bigint | number): bigint {
  if (typeof value === 'bigint') return value
  if (Number.isSafeInteger(value)) return BigInt(value)
  throw badNumber(argument, value, 'must be a bigint or a safe integer')
}
