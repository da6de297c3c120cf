// The native calls that all kinds of locks share.

import type { Lock, Guard as NativeGuard, Pending } from '../native.cjs'
import type { CheckedAcquireOptions } from './acquire_options.js'
import { throwAfterClose } from './closing.js'
import { defer } from './defer.js'
import { listen, unlisten } from './events.js'
import { Guard, UNDO_TIMEOUT } from './guard.js'
import { settle } from './op.js'
import type { CheckedCallOptions } from './options.js'
import { ownLostLockError } from './run.js'
import { type Subject, traced } from './span.js'

const REENTRANT_KINDS = ['reentrant_mutex', 'read_lock', 'write_lock']

/** @internal */
export class LockCalls {
  constructor(
    readonly native: Lock,
    readonly subject: Subject,
    readonly callingOwner?: () => number | undefined,
  ) {}

  acquire(call: CheckedAcquireOptions, permits?: number): Promise<Guard> {
    const { onQueued } = call
    const owner = this.callingOwner?.()
    const start = (options = call.native) =>
      acquireGuard(this.subject, call, (timeout) => this.native.acquire(timeout, owner, options, permits))
    return traced(this.subject, call.signal, (tellSpan) => {
      // The core answers an owner that would re-enter its lost lock, and a call without time never waits.
      const isReentry = owner !== undefined && REENTRANT_KINDS.includes(this.subject.kind)
      const deadlock = isReentry || call.timeout === 0 ? undefined : ownLostLockError(this.subject)
      if (deadlock) return Promise.reject(deadlock)
      if (!onQueued && !tellSpan) return start()
      const listeners: { onPosition?: number; onQueued?: number } = {}
      if (tellSpan) listeners.onPosition = listen((position) => tellSpan(Number(position)))
      // An exception of the callback is uncaught, and does not stop other events.
      if (onQueued) listeners.onQueued = listen((position) => defer(() => onQueued(Number(position))))
      return start({ ...call.native, ...listeners }).finally(() => Object.values(listeners).forEach(unlisten))
    })
  }

  tryAcquire(call: CheckedCallOptions, permits?: number): Promise<Guard | null> {
    return traced(this.subject, call.signal, () =>
      acquireGuard(this.subject, call, (timeout) => this.native.tryAcquire(timeout, this.callingOwner?.(), permits)),
    )
  }
}

/** Starts a native call that acquires a lock, and waits for its guard, which is `null` if a `tryAcquire` finds the lock held. */
function acquireGuard<N extends NativeGuard | null>(
  subject: Subject,
  options: CheckedCallOptions,
  start: (timeout: number | undefined) => Pending<N>,
): Promise<N extends null ? null : Guard> {
  // Not an async function, which would add a frame to the stacks of errors.
  const acquired = settle(() => start(options.timeout), options, releaseAborted)
  return acquired.then(
    (native) => (native && new Guard(native, subject)) as never,
    (error) => throwAfterClose(error, options),
  )
}

async function releaseAborted(guard: NativeGuard | null): Promise<void> {
  await guard?.release(UNDO_TIMEOUT)
}
