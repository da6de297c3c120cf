// Tells the core where an acquire or a function comes from, for `zkcoord why`. It reads no variable of the program.

import { basename, dirname } from 'node:path'
import { isMainThread, threadId } from 'node:worker_threads'

import native from '../native.cjs'
import { enclosingFunctions } from './function_scope.js'

/** The frames that a site shows. The nearest alone is often a wrapper that all of a program's locks share. */
const FRAMES = 3
const THREAD = isMainThread ? 'main thread' : `worker ${threadId}`
const FRAME = /^\s*at (?:async )?(?:(.+?) \()?(.+):(\d+):\d+\)?$/
const MAX_CACHED = 4096

/** The site of each stack, because parsing takes longer than the lookup. */
const sites = new Map<string, string>()

/**
 * Returns the nearest frames of the program, such as `shop/pay.js:12 in transfer < shop/api.js:80 in post`. `callee` is a running
 * function of zkcoord, which the program has called directly or through one other.
 *
 * @internal
 */
export function callSite(callee: (...given: never[]) => unknown): string {
  const [caller, limit] = [{} as { stack?: unknown }, Error.stackTraceLimit]
  let stack: unknown
  // With frozen intrinsics, an assignment would throw.
  Reflect.set(Error, 'stackTraceLimit', FRAMES + 1)
  try {
    Error.captureStackTrace(caller, callee)
    stack = caller.stack
  } catch {
    // The program's `Error.prepareStackTrace` has failed, which must not fail the call.
  } finally {
    Reflect.set(Error, 'stackTraceLimit', limit)
  }
  if (typeof stack !== 'string') return ''
  let site = sites.get(stack)
  if (site === undefined) {
    if (sites.size >= MAX_CACHED) sites.clear()
    site = stack.split('\n').flatMap(describe).slice(0, FRAMES).join(' < ')
    sites.set(stack, site)
  }
  return site
}

/**
 * Makes the site the origin of the next acquire or function, which must start at once.
 *
 * @internal
 */
export function announce(site: string): void {
  native.setOrigin(site, THREAD, enclosingFunctions())
}

function describe(line: string): string[] {
  const [, name, file, number] = FRAME.exec(line) ?? []
  // With source maps, this package's frames are in `lib`, beside `dist`.
  if (!file || file.startsWith('node:') || dirname(dirname(file)) === dirname(__dirname)) return []
  return [`${basename(dirname(file))}/${basename(file)}:${number}${name ? ` in ${name}` : ''}`]
}
