// Tells the core where an acquire or a function comes from, for `zkcoord why`. It reads no variable of the program.

import { basename, dirname } from 'node:path'
import { isMainThread, threadId } from 'node:worker_threads'

import native from '../native.cjs'
import { enclosingFunctions } from './function_scope.js'

/** The frames that a site shows. The nearest alone is often a wrapper that all of a program's locks share. */
const FRAMES = 3
const THREAD = isMainThread ? 'main thread' : `worker ${threadId}`
/** Leaves the class out of a method's name, because subclasses share its line, and so its cached site. */
const FRAME = /^\s*at (?:async )?(?:(?:[\w$]+\.)?(.+?) \()?(.+):(\d+):\d+\)?$/
const MAX_CACHED = 16_384

type Callee = (...given: never[]) => unknown

/** A node in the tree of the stacks seen so far. Printing a stack takes much longer than finding it by its scripts and positions. */
class Stack {
  site: string | undefined
  readonly #next = new Map<string | number | null, Stack>()

  after(key: string | number | null): Stack {
    let next = this.#next.get(key)
    if (!next) {
      next = new Stack()
      this.#next.set(key, next)
      cached++
    }
    return next
  }
}

let root = new Stack()
let cached = 0

/**
 * Returns the nearest frames of the program, such as `shop/pay.js:12 in transfer < shop/api.js:80 in post`. `callee` is a running
 * function of zkcoord, which the program has called directly or through one other.
 *
 * @internal
 */
export function callSite(callee: Callee): string {
  const stack = findStack(callee)
  if (!stack) return readSite(callee)
  stack.site ??= readSite(callee)
  return stack.site
}

/**
 * Makes the site the origin of the next acquire or function, which must start at once.
 *
 * @internal
 */
export function announce(site: string): void {
  native.setOrigin(site, THREAD, enclosingFunctions())
}

/** Returns what the current formatter makes of the frames below `callee`, or `undefined` if it fails. */
function capture(callee: Callee): unknown {
  const [caller, limit] = [{} as { stack?: unknown }, Error.stackTraceLimit]
  // With frozen intrinsics, an assignment would throw.
  Reflect.set(Error, 'stackTraceLimit', FRAMES + 1)
  try {
    Error.captureStackTrace(caller, callee)
    return caller.stack
  } catch {
    // A formatter that fails must not fail the call.
    return undefined
  } finally {
    Reflect.set(Error, 'stackTraceLimit', limit)
  }
}

/** Returns the node of the current stack, if the runtime lets us see its frames. */
function findStack(callee: Callee): Stack | undefined {
  const formatter = Object.getOwnPropertyDescriptor(Error, 'prepareStackTrace')
  // Leave an accessor alone, because assigning its old value may not restore the program's formatter.
  if (!formatter?.writable) return undefined
  Error.prepareStackTrace = lookUp
  try {
    const stack = capture(callee)
    return stack instanceof Stack ? stack : undefined
  } finally {
    Error.prepareStackTrace = formatter.value
  }
}

function lookUp(_: Error, frames: NodeJS.CallSite[]): Stack {
  if (cached >= MAX_CACHED) [root, cached] = [new Stack(), 0]
  let stack = root
  for (const frame of frames) {
    // The position of a frame of `Promise.all` is an index, and the site leaves such frames out.
    if (frame.getPromiseIndex() === null)
      stack = stack.after(frame.getScriptNameOrSourceURL()).after(frame.getPosition())
  }
  return stack
}

/** Reads the site from the text of the program's own formatter, which applies its source maps. */
function readSite(callee: Callee): string {
  const text = capture(callee)
  return typeof text === 'string' ? text.split('\n').flatMap(describe).slice(0, FRAMES).join(' < ') : ''
}

function describe(line: string): string[] {
  const [, name, file, number] = FRAME.exec(line) ?? []
  // With source maps, this package's frames are in `lib`, beside `dist`.
  if (!file || file.startsWith('node:') || dirname(dirname(file)) === dirname(__dirname)) return []
  return [`${basename(dirname(file))}/${basename(file)}:${number}${name ? ` in ${name}` : ''}`]
}
