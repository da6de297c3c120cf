// Events of the core: losses, requests to release, states and lines of the log. The addon names each listener by a number.

import * as timers from 'node:timers'

import type { Event, Outcome, Subscription } from '../native.cjs'
import native from '../native.cjs'
import { defer } from './defer.js'
import { unwrap } from './op.js'

// Read now, before a test can fake it.
const { setImmediate } = timers

/** Gets the text of an event, and the leader if it is one of an election. */
type Listener = (text: string, leader: Event['leader']) => void

interface Registry {
  listeners: Map<number, Listener>
  latest: number
}

function openRegistry(): Registry {
  const listeners = new Map<number, Listener>()
  // One function for all events, because each function that other threads can call makes every wake-up of the event loop slower.
  const deliver = (events: Event[]): void => {
    for (const { listener, text, leader } of events) {
      if (text === undefined) listeners.delete(listener)
      else listeners.get(listener)?.(text, leader)
    }
  }
  native.openQueue(deliver, () => void setImmediate(native.endSlice))
  return { listeners, latest: 0 }
}

// Jest evaluates this file again for each test file, but loads the addon, which has one queue, only once.
const REGISTRY = Symbol.for('zkcoord.listeners')
const addon = native as { [REGISTRY]?: Registry }
addon[REGISTRY] ??= openRegistry()
const registry = addon[REGISTRY]
const { listeners } = registry

/**
 * Registers a listener until {@link unlisten}. It must not throw, because other events wait behind it.
 *
 * @returns its number, for the addon; never 0
 *
 * @internal
 */
export function listen(listener: Listener): number {
  do registry.latest = (registry.latest + 1) >>> 0
  while (registry.latest === 0 || listeners.has(registry.latest))
  listeners.set(registry.latest, listener)
  return registry.latest
}

/** @internal */
export function unlisten(number: number): void {
  listeners.delete(number)
}

/**
 * Passes the events of a subscription on. An exception of `notify` is uncaught, and does not stop other events. `notify` is
 * released after the last event, at the latest when the client is closed.
 *
 * @param begin - makes the native subscription, for the number of a listener
 * @returns a function that ends the subscription
 *
 * @internal
 */
export function subscribe(notify: Listener, begin: (number: number) => Outcome<Subscription>): () => void {
  // The listener refers to the subscription too, which ends when it is garbage collected.
  let subscription: Subscription | undefined
  const number = listen((text, leader) => defer(() => subscription && notify(text, leader)))
  subscription = unwrap(begin(number))
  return () => {
    unlisten(number)
    subscription?.end()
    subscription = undefined
  }
}
