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
      const [level, message] = [text.slice(0, text.indexOf(' ')), text.slice(text.indexOf(' ') + 1)]
      print('%s: %s', level, message)
      // A subscriber that throws does not stop the others: Node reports its exception as uncaught.
      if (lines.hasSubscribers) lines.publish({ level, message })
    }),
  )
}
