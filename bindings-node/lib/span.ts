// The span of an acquire, for the tracer of @opentelemetry/api that a client was given.

import { AcquireTimeoutError, CancelledError } from './error.js'

/** The part of a `Span` that is used here. */
interface Span {
  isRecording(): boolean
  setAttribute(key: string, value: string | number): unknown
  setStatus(status: { code: number; message: string }): unknown
  end(): void
}

/** The part of a `Tracer` that is used here. */
export type Tracer = { startSpan(name: string, options: { attributes: Record<string, string> }): Span }

/**
 * The tracer of a client, which its locks share.
 *
 * @internal
 */
export interface Tracing {
  tracer: Tracer | undefined
}

const tracings = new WeakMap<object, Tracing>()

/**
 * Returns that of a client. It is no member, so that programs cannot set a tracer that was not checked.
 *
 * @internal
 */
export function tracingOf(client: object): Tracing {
  const tracing = tracings.getOrInsert(client, { tracer: undefined })
  return tracing
}

/**
 * A lock, as its spans name it.
 *
 * @internal
 */
export interface Subject {
  tracing: Tracing
  kind: string
  name: string | undefined
  paths: string[]
}

/** `SpanStatusCode.ERROR`. */
const ERROR = 2

/**
 * Calls `acquire`, within a span below the active one if there is a tracer. If the span is sampled, `acquire` gets a function for the
 * position in the queue. Not an async function, which would add a frame to the stacks of errors.
 *
 * @internal
 */
export function traced<G extends { token: bigint } | null>(
  { tracing: { tracer }, kind, name = '', paths }: Subject,
  signal: AbortSignal | undefined,
  acquire: (onPosition?: (position: number) => void) => Promise<G>,
): Promise<G> {
  if (!tracer) return acquire()
  const attributes = { 'zkcoord.kind': kind, 'zkcoord.name': name, 'zkcoord.path': paths.join(', ') }
  const span = tracer.startSpan('zkcoord.acquire', { attributes })
  let position: number | undefined
  const end = (result: string) => {
    span.setAttribute('zkcoord.result', result)
    if (position !== undefined) span.setAttribute('zkcoord.position', position)
    span.end()
  }
  const succeed = (guard: G) => {
    if (guard) {
      const token = Number(guard.token)
      span.setAttribute('zkcoord.token', Number.isSafeInteger(token) ? token : `${guard.token}`)
      position ??= 0
    }
    end(guard ? 'acquired' : 'busy')
    return guard
  }
  const fail = (error: unknown): never => {
    if ((signal?.aborted && error === signal.reason) || error instanceof CancelledError) {
      end('cancelled')
    } else {
      span.setAttribute('error.type', (error as Error).name)
      span.setStatus({ code: ERROR, message: (error as Error).message })
      end(error instanceof AcquireTimeoutError ? 'timeout' : 'error')
    }
    throw error
  }
  return acquire(span.isRecording() ? (known) => (position ??= known || undefined) : undefined).then(succeed, fail)
}
