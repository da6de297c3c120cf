// Results that do their work only when they are consumed, which is after the lock has been released.

import { Readable } from 'node:stream'
import { isProxy } from 'node:util/types'

import { argumentError } from './error.js'

/**
 * Refuses an Observable, and a stream that has not ended.
 *
 * @internal
 */
export function refuseIfLazy(argument: string, result: unknown): void {
  // A proxy may claim to have every property, or throw for one that it lacks.
  if (typeof result !== 'object' || result === null || isProxy(result)) return
  const kind = lazyKind(result as Candidate)
  if (!kind) return
  const message =
    `${argument}: returned ${kind}, whose work would go on after the lock is released: await its end in the function. ` +
    'If it needs no lock, return it inside an object'
  throw argumentError(message, { name: argument, kind: 'type' })
}

/** Recognized by their members, so that no module has to be loaded, and streams from other packages count too. */
type Candidate = Partial<
  Record<'pipe' | 'subscribe' | 'next' | 'getReader' | 'write' | 'readable' | 'writableEnded', unknown>
> & { listenerCount?(event: string): number }

function lazyKind(result: Candidate): string | undefined {
  if (typeof result.pipe !== 'function') {
    return typeof result.getReader === 'function' && !Readable.isDisturbed(result as never) ? 'a stream' : undefined
  }
  // A Subject has `next`, and starts no work when it is subscribed to.
  if (typeof result.subscribe === 'function') return result.next ? undefined : 'an Observable'
  // Sockets, responses and loggers are streams too. So a writable one counts only while something is piped into it.
  const isPending = result.write ? !result.writableEnded && result.listenerCount?.('unpipe') : result.readable
  return isPending ? 'a stream' : undefined
}
