// One contestant of the benchmarks calls the addon's private interface, and no compiler checks it.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'

import { scenario, TIMEOUT } from './support.js'

scenario('the addon takes part in the benchmarks', async ({ hosts }) => {
  const file = fileURLToPath(new URL('../../benches/peers/addon_peer.mjs', import.meta.url))
  const running = promisify(execFile)(process.execPath, [file, hosts], { timeout: TIMEOUT })
  running.child.stdin!.end('run lock 1 0.5 /lock\n')
  assert.match((await running).stdout, /^ready\ndone [1-9]/)
})
