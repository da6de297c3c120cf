// The log of the core, where Node's programs look for one: the diagnostics channel `zkcoord`, and NODE_DEBUG=zkcoord.

import { channel } from 'node:diagnostics_channel'
import { debuglog } from 'node:util'

import native from '../native.cjs'
import { listen } from './events.js'

/** A message on the channel `zkcoord` of `node:diagnostics_channel`. */
export interface LogMessage {
  /** The severity. docs/metrics.md says what each level reports. */
  level: 'error' | 'warn' | 'info' | 'debug'
  /** The line, without a time. Never contains a secret. */
  message: string
  /**
   * The exception, if the line reports that the function of a leader, a shard or a served job has thrown one. It is not
   * enumerable, because an HTTP client's error may hold credentials.
   */
  error?: unknown
}

const lines = channel('zkcoord')
const print = debuglog('zkcoord')
let isStarted = false

/**
 * Begins to publish the log in this thread.
 *
 * @internal
 */
export function publishLog(): void {
  if (isStarted) return
  isStarted = true
  native.onLog(
    listen((text) => {
      const space = text.indexOf(' ')
      publish({ level: text.slice(0, space) as LogMessage['level'], message: text.slice(space + 1) })
    }),
  )
}

/**
 * Publishes the failure of a function in this thread. Copying, serializing or printing the message leaves out what was thrown, which may
 * have cycles or credentials, as the errors of HTTP clients do.
 *
 * @internal
 */
export function publishFailure(message: string, thrown?: { error: unknown }): void {
  const line: LogMessage = { level: 'error', message }
  publish(thrown ? Object.defineProperty(line, 'error', { value: thrown.error }) : line)
}

function publish(line: LogMessage): void {
  print('%s: %s', line.level, line.message)
  // A subscriber that throws does not stop the others: Node reports its exception as uncaught.
  if (lines.hasSubscribers) lines.publish(line)
}
