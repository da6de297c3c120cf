// Methods that are called without their object, as in `work().finally(guard.release)`.

import { isAsyncFunction, isGeneratorFunction } from 'node:util/types'

/**
 * Has the methods of a class say so, before they do anything, if they are called without their object.
 *
 * @internal
 */
export function explainUnbound(Class: { prototype: object; name: string }): void {
  for (const [name, property] of Object.entries(Object.getOwnPropertyDescriptors(Class.prototype))) {
    const method: unknown = property.value
    // Advice has another name, and needs no object.
    if (name === 'constructor' || typeof method !== 'function' || method.name !== name) continue
    const isAsync = isAsyncFunction(method) && !isGeneratorFunction(method)
    const value = function (this: unknown, ...args: unknown[]): unknown {
      if (this instanceof (Class as never)) return method.apply(this, args)
      const object = `${Class.name[0]?.toLowerCase()}${Class.name.slice(1)}`
      const error = new TypeError(
        `${name}() was called without its ${Class.name}: call ${object}.${name}(), or pass () => ${object}.${name}() as a callback`,
      )
      if (isAsync) return Promise.reject(error)
      throw error
    }
    Object.defineProperty(value, 'name', { value: name })
    Object.defineProperty(Class.prototype, name, { ...property, value })
  }
}

/**
 * Binds methods to their object, for those that programs pass as callbacks. Each costs some memory in every object.
 *
 * @internal
 */
export function bindMethods<T extends object>(object: T, names: readonly (keyof T & string)[]): void {
  for (const name of names) {
    // A closure, because `bind` is slow for a function whose name was defined afterwards.
    const method = object[name] as (...args: unknown[]) => unknown
    const value = (...args: unknown[]) => method.apply(object, args)
    Object.defineProperty(object, name, { value, configurable: true, writable: true })
  }
}
