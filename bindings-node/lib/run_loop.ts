// Calls the functions that a run loop of the core asks for, and reports how they ended. The core decides what follows.

import type { Guard as NativeGuard, Pending, RunLoop, Work } from '../native.cjs'
import { onAbort } from './abort.js'
import * as check from './arguments.js'
import { CancelledError, ClosedError, LockLostError } from './error.js'
import { inFunctionScope } from './function_scope.js'
import { Guard } from './guard.js'
import { publishFailure } from './log.js'
import { cancel, settle } from './op.js'
import { announce, callSite } from './origin.js'
import { newOwner } from './owner.js'

interface Options<Handler> {
  signal?: AbortSignal | undefined
  onError?: Handler | undefined
}

interface DriveOptions extends Options<(shard: number, error: unknown) => unknown> {
  /** Asks for no work while a function runs, because that would keep the process alive. */
  isSequential?: boolean
  /** Aborts when the client begins to close. From then on, no loop asks for work while a function runs. */
  closing?: AbortSignal
  /** Returns whether the run was told to end. Its signal then no longer makes it reject. */
  isLeaving?: () => boolean
}

/** Ends a chain of causes that getters make up as it is read. */
const MAX_CAUSES = 100
const UNPRINTABLE = 'a value that cannot be printed'

/** Keeps the garbage collector from releasing the lock of a function that never ends. */
const retained = new Map<Work, [RunLoop, Guard]>()

/**
 * Checks the options of a `run`, and throws the reason of a signal that has aborted.
 *
 * @internal
 */
export function loopOptions<Handler>(options: Options<Handler> | undefined): Options<Handler> {
  const { signal, onError } = check.options(options, ['signal', 'onError'])
  if (onError !== undefined) check.callable('onError', onError)
  check.abortSignal(signal)?.throwIfAborted()
  return { signal, onError }
}

/**
 * Drives the loop until it has ended, along with its functions and their error handlers.
 *
 * @internal
 */
export async function drive<T>(
  loop: RunLoop,
  fn: (shard: number, guard: Guard) => T | PromiseLike<T>,
  { signal, onError, isSequential, closing, isLeaving }: DriveOptions,
): Promise<T | null> {
  const site = callSite(drive)
  // How a function ended takes precedence over why the loop did.
  let end: { result: T } | { error: unknown } | undefined
  let stop: { error: unknown } | undefined
  const leave = (error: unknown) => {
    stop ??= { error }
    loop.leave()
  }
  const calls = new Set<Promise<void>>()

  const call = async (work: Work, guard: Guard, scope: number) => {
    try {
      const running = inFunctionScope(scope, () => fn(work.shard, guard)).finally(() => guard.unwatch())
      const result = check.finished('fn', await running)
      if (complete(work, [null, false]) === 'return') end ??= { result }
    } catch (error) {
      const verdict = complete(work, describe(error, signal), { error })
      if (verdict === 'raise') throw error
      if (verdict === 'report') await onError?.(work.shard, error)
    }
  }
  const perform = async (work: Work, native: NativeGuard) => {
    const scope = newOwner()
    announce(site)
    if (!work.start(scope)) return
    const guard = new Guard(native)
    retained.set(work, [loop, guard])
    try {
      await call(work, guard, scope)
    } catch (error) {
      end ??= { error }
      loop.leave()
    }
    retained.delete(work)
  }

  const unsubscribe = signal && onAbort(signal, () => isLeaving?.() || leave(signal.reason))
  let asking: Pending<[Work, NativeGuard] | null> | undefined
  const stopWatchingClose = closing && onAbort(closing, () => asking && cancel(asking))
  const next = async (): Promise<[Work, NativeGuard] | null> => {
    if (closing?.aborted) await Promise.all(calls)
    try {
      return await settle(() => (asking = loop.next()), { signal, isCancellable: false })
    } catch (error) {
      if (error instanceof CancelledError) return await next()
      throw error
    }
  }
  for (;;) {
    const offer = await next().catch(leave)
    if (!offer) break
    const performing: Promise<void> = perform(...offer).finally(() => calls.delete(performing))
    calls.add(performing)
    if (isSequential) await performing
  }
  await Promise.all(calls)
  unsubscribe?.()
  stopWatchingClose?.()
  const outcome = end ?? stop ?? { result: null }
  if ('error' in outcome) throw outcome.error
  return outcome.result
}

/** Reports how a function ended, and returns the verdict. Logs a failure along with what was thrown, for error trackers. */
function complete(work: Work, outcome: Parameters<Work['complete']>, thrown?: { error: unknown }) {
  const [verdict, message] = work.complete(...outcome)
  if (message !== null) publishFailure(message, thrown)
  return verdict
}

/**
 * Prints the stack of a job's error, and the messages of its causes. Its other properties may hold credentials.
 *
 * @internal
 */
export function printJobFailure(thrown: unknown): void {
  let text = UNPRINTABLE
  try {
    text = withCauses(thrown, String(Object(thrown).stack ?? Object(thrown).message ?? thrown), '\n')
  } catch {
    // Any value can be thrown.
  }
  console.error('zkcoord: a job failed:', text)
}

/** Returns the text of an error and of its causes, among which the core looks for an outage. */
function withCauses(thrown: unknown, text = String(thrown), separator = '; '): string {
  const chain = new Set([thrown])
  for (const error of chain) {
    const { cause, errors, suppressed } = Object(error)
    for (const inner of [cause, errors, suppressed].flat()) {
      if (typeof inner?.message === 'string' && chain.size < MAX_CAUSES) chain.add(inner)
    }
  }
  const [, ...causes] = chain
  return [text, ...causes.map((cause) => (cause as Error).message)].join(`${separator}caused by `)
}

/** Returns the text of an error for the log, and whether it only reports a loss, a close or an abort. */
function describe(thrown: unknown, signal: AbortSignal | undefined): [string, boolean] {
  const isInterruption = (error: unknown, wrappers: unknown[]): boolean => {
    if (error instanceof LockLostError || error instanceof ClosedError) return true
    if (signal?.aborted && error === signal.reason) return true
    if (typeof error !== 'object' || error === null || wrappers.includes(error)) return false
    // By shape, because Node's own errors belong to another realm under Jest.
    const { name, cause, errors } = error as Partial<AggregateError>
    const wrapped = Array.isArray(errors) && errors.length > 0 ? errors : [cause]
    return name === 'AbortError' || wrapped.every((inner) => isInterruption(inner, [...wrappers, error]))
  }
  try {
    return [withCauses(thrown), isInterruption(thrown, [])]
  } catch {
    // Any value can be thrown, and its work must still be completed.
    return [UNPRINTABLE, false]
  }
}
