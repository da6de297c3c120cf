// Jest's fake timers replace queueMicrotask and process.nextTick, but not promises.

/**
 * Does what `queueMicrotask` does, even under fake timers. An exception of `fn` is uncaught, and stops no other events.
 *
 * @internal
 */
export function defer(fn: () => unknown): void {
  void Promise.resolve().then(() => {
    try {
      fn()
    } catch (error) {
      queueMicrotask(() => {
        throw error
      })
    }
  })
}
