// Paths for names that come from outside the program.

import native from '../native.cjs'
import * as check from './arguments.js'
import { unwrap } from './op.js'

/**
 * Appends one segment to `base` for each key, such as a user's name or an order's number.
 *
 * Every UTF-8 byte except letters, digits and `-._~` is percent-encoded, and so are the keys `.` and `..`. Different strings
 * never give the same path, no key leaves its parent, and all languages agree.
 *
 * @throws {@link InvalidArgumentError} if `base` is invalid, a key is empty or of another type, or the result exceeds 4,096 bytes
 *
 * @example
 * ```ts
 * const mutex = client.mutex(keyPath('/orders', 8231, 'a/b')) // '/orders/8231/a%2Fb'
 * ```
 */
export function keyPath(base: string, ...keys: readonly (string | number | bigint)[]): string {
  return unwrap(native.keyPath(check.text('base', base), keys.map(keyText)))
}

function keyText(key: string | number | bigint): string {
  if (typeof key === 'bigint' || Number.isSafeInteger(key)) return String(key)
  return check.unicode('key', key as string, 'a string, a safe integer or a bigint')
}
