// The order of the calls inside one `run` of a lock: any number of readers, or one other call.

import { onAbort } from './abort.js'
import { LONGEST_TIMER } from './closing.js'
import type { Limits } from './options.js'

interface Waiter {
  readonly isShared: boolean
  readonly grant: () => void
}

/** @internal */
export class Turns {
  #holders = 0
  #isShared = false
  readonly #waiters = new Set<Waiter>()

  /** Takes a turn if that needs no wait. A reader passes the waiters, because it may be nested in another reader. */
  tryTake(isShared: boolean): boolean {
    if (this.#holders > 0 && !(isShared && this.#isShared)) return false
    this.#holders++
    this.#isShared = isShared
    return true
  }

  /** Waits for a turn, after {@link Turns.tryTake} has failed. Resolves to `false` at the deadline, or if the signal aborts. */
  wait(isShared: boolean, { deadline = Infinity, signal }: Limits): Promise<boolean> {
    return new Promise((resolve) => {
      const settle = (isGranted: boolean) => {
        this.#waiters.delete(waiter)
        clearTimeout(timer)
        unsubscribe?.()
        resolve(isGranted)
      }
      const waiter = { isShared, grant: () => settle(true) }
      const remaining = Math.max(0, deadline - performance.now())
      const timer = remaining <= LONGEST_TIMER ? setTimeout(settle, remaining, false) : undefined
      const unsubscribe = signal && onAbort(signal, () => settle(false))
      this.#waiters.add(waiter)
    })
  }

  /** Ends one turn. */
  end(): void {
    this.#holders--
    for (const waiter of this.#waiters) {
      if (!this.tryTake(waiter.isShared)) return
      waiter.grant()
    }
  }

  /** Calls `callback` once the turns that were asked for so far have ended. */
  afterAll(callback: () => void): void {
    const grant = () => {
      this.#waiters.delete(waiter)
      callback()
      this.end()
    }
    const waiter = { isShared: false, grant }
    if (this.#holders === 0) callback()
    else this.#waiters.add(waiter)
  }
}
