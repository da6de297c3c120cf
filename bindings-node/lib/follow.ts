// Native watches as async iterators.

import type { Pending } from '../native.cjs'
import { cancel, settle } from './op.js'

/** A watch of the native addon. */
interface Watch<T> {
  next(): Pending<T>
  end(): void
}

/**
 * Yields the values of a watch, which begins with the loop. `return` also ends a wait for the next value, which that of a plain
 * generator waits for.
 *
 * @internal
 */
export function follow<N, T>(
  begin: () => Watch<N>,
  signal: AbortSignal | undefined,
  convert: (value: N) => T,
): AsyncGenerator<T, void, undefined> {
  let isLeft = false
  let waiting: Pending<N> | undefined
  async function* generate() {
    const watch = begin()
    try {
      while (!isLeft) yield convert(await settle(() => (waiting = watch.next()), { signal }))
    } catch (error) {
      if (!isLeft) throw error
    } finally {
      watch.end()
    }
  }
  const values = generate()
  const leave = values.return.bind(values)
  values.return = (value) => {
    isLeft = true
    if (waiting !== undefined) cancel(waiting)
    return leave(value)
  }
  return values
}
