// The end of a worker. Promises are not settled any more then, so its clients are closed synchronously, and their locks are free
// at once instead of after the session timeout. At the end of the process, the native addon does that by itself, when all workers
// have stopped. Windows kills the addon's threads before that, and Bun never runs the addon's handler, so there the main
// thread ends like a worker.

import { isMainThread } from 'node:worker_threads'

import native from '../native.cjs'

let isRegistered = isMainThread && process.platform !== 'win32' && !process.versions.bun

/**
 * Has all clients of this thread closed when its worker ends.
 *
 * @internal
 */
export function closeAtExit(): void {
  if (isRegistered) return
  isRegistered = true
  process.once('exit', () => native.closeAll())
}
