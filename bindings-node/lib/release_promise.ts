// Programs often do not await a release, as in `response.on('close', guard.release)`. Its report of a loss must not end their process.

import { LockLostError } from './error.js'

/** A promise that knows whether the program has awaited it or given it a handler. */
class ReleasePromise<T> extends Promise<T> {
  isObserved = false

  // biome-ignore lint/suspicious/noThenProperty: it is a promise
  override then<A = T, B = never>(
    onFulfilled?: ((value: T) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.isObserved = true
    return super.then(onFulfilled, onRejected)
  }
}

/**
 * Returns a promise that settles as `releasing` does. If the program ignores it, a loss is a warning instead of an unhandled rejection.
 *
 * @internal
 */
export function warnIfUnobserved(releasing: Promise<void>): Promise<void> {
  const promise: ReleasePromise<void> = new ReleasePromise((resolve, reject) => {
    releasing.then(resolve, (error: unknown) => {
      reject(error)
      if (!(error instanceof LockLostError) || promise.isObserved) return
      Promise.prototype.then.call(promise, undefined, () => {
        // `await` calls `then` only in a later microtask.
        if (!promise.isObserved)
          process.emitWarning(error.message, { type: 'ZkcoordWarning', code: 'ZKCOORD_LOSS_IGNORED' })
      })
    })
  })
  return promise
}
