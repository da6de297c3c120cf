// Servers that answer with nonsense: the process lives, and the client is whole again with an honest server.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

import { FULL, LATENESS, scenario, TIMEOUT } from './support.js'

// The worst attacks of the test kit. Without checks they abort the process, panic, or take its memory.
// The core's tests carry out all attacks. One is enough to show that this package is built with the checks.
const attacks = ['list of 2^31-1 names']
if (FULL) {
  attacks.push(
    'handshake of 2 GiB',
    'frame of 1 GiB that arrives',
    'multi without results',
    'handshake of 1 GiB that arrives',
    'timeout 1 ms',
    'frame of 2 GiB',
    'answer to another request',
    'create in another directory',
    'czxid below 0',
    'data of 3 bytes',
    'list of 2^21 names that arrive',
    'pings only',
  )
}

const program = `
import assert from 'node:assert/strict'
import { connect, ZkcoordError } from 'zkcoord'

const timeout = 4_000
const before = process.resourceUsage().maxRSS
const client = await connect(process.argv[1], { sessionTimeout: 4_000 })
for (let number = 0; number < 4; number++) {
  const start = performance.now()
  try {
    const guard = await client.mutex('/lock-' + (number % 2)).acquire({ timeout })
    await client.counter('/count').add(1, { timeout })
    await client.counter('/count').get({ timeout })
    await guard.release()
  } catch (error) {
    assert(error instanceof ZkcoordError, error)
  }
  assert(performance.now() - start < 3 * timeout + ${LATENESS}, 'a call missed its deadline')
}
const guard = await client.mutex('/after').acquire({ timeout: ${TIMEOUT} })
assert(guard.token > 0n)
assert.equal(await client.counter('/after-count').add(1, { timeout: ${TIMEOUT} }), 1n)
await guard.release()
await client.close()
const grown = process.resourceUsage().maxRSS - before
assert(grown < 100 * 1024, grown + ' KiB')
console.log('whole')
`

for (const attack of attacks) {
  scenario(`a forged answer neither ends nor cripples the process: ${attack}`, async ({ chroot, client, hostile }) => {
    // Creates the chroot.
    await client()
    const server = await hostile(attack)
    try {
      const options = ['--input-type=module', '--eval', program, server.address + chroot]
      const { stdout, stderr } = await promisify(execFile)(process.execPath, options, { timeout: 3 * TIMEOUT })
      assert.equal(stdout, 'whole\n')
      assert(!stderr.includes('panicked'), stderr)
      assert(await server.fired())
    } finally {
      await server.close()
    }
  })
}
