// Deleting what counts no more.

import type { Client as NativeClient, SweepOptions as NativeOptions } from '../native.cjs'
import * as check from './arguments.js'
import { defer } from './defer.js'
import type { Duration } from './duration.js'
import { listen, unlisten } from './events.js'
import { call } from './op.js'
import { type CallOptions, callOptions } from './options.js'

/** Options of {@link Client.sweep}. */
export interface SweepOptions extends CallOptions {
  /** Only counts what would be deleted. */
  dryRun?: boolean | undefined
  /**
   * Also deletes the keys of jobs that do not run, and whose record has not been written for so many milliseconds. The job of such a
   * key runs again if a client asks for it. Without it, all keys are kept.
   */
  onceOlderThan?: Duration | undefined
  /**
   * Also deletes the nodes that have no data, and no children any more, such as the directories of free locks. The servers do not
   * tell which program has created them.
   */
  emptyDirectories?: boolean | undefined
  /** Called with the path of each object that is deleted, or would be in a dry run. */
  onPath?: ((path: string) => void) | undefined
  /** Called with the counts so far, at most five times a second. Not called any more when the call has settled. */
  onProgress?: ((report: SweepReport) => void) | undefined
}

/** The counts of what {@link Client.sweep} has deleted, or in a dry run would delete. */
export interface SweepReport {
  /** `true` if nothing was really deleted. */
  readonly dryRun: boolean
  /** The number of nodes that were read. */
  readonly examined: number
  /** The sum of the counts by kind. */
  readonly deleted: number
  /** The number of rate limiters of which no permit counted any more. */
  readonly rateLimiters: number
  /** The number of window counters of which no event counted any more. */
  readonly windowCounters: number
  /** The number of keys of miss guards that were neither held absent nor in use. */
  readonly missKeys: number
  /** The number of keys of jobs. */
  readonly onceKeys: number
  /** The number of records that clients which are gone have left. */
  readonly records: number
  /** The number of stripes that were merged into their striped counters. */
  readonly stripes: number
  /** The number of empty directories. */
  readonly directories: number
  /** The number of nodes that were left out because of an operator's ACL or a refused request. */
  readonly refused: number
}

/** @internal */
export async function sweep(client: NativeClient, path: string, options?: SweepOptions): Promise<SweepReport> {
  const given = callOptions(options, 'dryRun', 'onceOlderThan', 'emptyDirectories', 'onPath', 'onProgress')
  const checked = check.text('path', path)
  const native: NativeOptions = {
    dryRun: check.boolean('dryRun', options?.dryRun ?? false),
    emptyDirectories: check.boolean('emptyDirectories', options?.emptyDirectories ?? false),
  }
  const age = check.milliseconds('onceOlderThan', options?.onceOlderThan)
  if (age !== undefined) native.onceOlderThan = age
  const onPath = options?.onPath
  if (onPath !== undefined) check.callable('onPath', onPath)
  const onProgress = options?.onProgress
  if (onProgress !== undefined) {
    check.callable('onProgress', onProgress)
    // An exception of the callback is uncaught, and does not stop other events.
    native.onProgress = listen((report) => defer(() => onProgress(JSON.parse(report))))
  }
  if (onPath) native.onPath = listen((swept) => defer(() => onPath(swept)))
  try {
    return JSON.parse(await call(given, (timeout) => client.sweep(checked, native, timeout)))
  } finally {
    if (native.onPath) unlisten(native.onPath)
    if (native.onProgress) unlisten(native.onProgress)
  }
}
