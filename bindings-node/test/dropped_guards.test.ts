import assert from 'node:assert/strict'

import { run } from './process.js'
import { scenario } from './support.js'

scenario('a guard that is collected unreleased warns once for its line, and keeps its lock', async ({ hosts }) => {
  const program = `
    async function forget(path) { await client.mutex(path).acquire() }
    async function remember() { await (await mutex.acquire()).release() }
    await remember()
    for (const path of ['/a', '/b']) await forget(path)
    const warned = new Promise((resolve) => process.once('warning', resolve))
    const collector = setInterval(gc, 10)
    await warned
    console.log((await client.mutex('/a').inspect()).length)
    clearInterval(collector)
    await client.close()`
  const { output, errors } = await run(hosts, program, '--expose-gc').ended
  assert.equal(output, '1\n')
  assert.equal(errors.match(/ZKCOORD_GUARD_DROPPED/g)?.length, 1, errors)
  assert.match(errors, /acquired at .*:\d+ in forget/)
})

scenario('an acquire works although the program cannot format a stack', async ({ hosts }) => {
  const program = `
    Error.prepareStackTrace = () => { throw new Error('no stack') }
    await (await mutex.acquire()).release()
    console.log('released')
    await client.close()`
  const { output, errors } = await run(hosts, program).ended
  assert.equal(output, 'released\n', errors)
})
