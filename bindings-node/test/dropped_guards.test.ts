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

scenario("each line is printed once, by the program's formatter, which stays in place", async ({ hosts }) => {
  const program = `
    let printed = 0
    const format = (_, frames) => {
      printed++
      return frames.map((frame) => '    at mapped (/source/shop.ts:' + frame.getLineNumber() + ':1)').join('\\n')
    }
    Error.prepareStackTrace = format
    async function work() {
      await null
      await (await mutex.acquire()).release()
      await (await mutex.acquire()).release()
    }
    await Promise.all([work(), work(), work()])
    console.log(printed, Error.prepareStackTrace === format)
    await (async () => void (await mutex.acquire()))()
    const collector = setInterval(gc, 10)
    await new Promise((resolve) => process.once('warning', resolve))
    clearInterval(collector)
    await client.close()`
  const { output, errors } = await run(hosts, program, '--expose-gc').ended
  assert.equal(output, '2 true\n', errors)
  assert.match(errors, /acquired at source\/shop\.ts:\d+ in mapped/)
})

scenario('a dropped guard names its method, and a formatter behind an accessor is left alone', async ({ hosts }) => {
  const program = `
    const format = Error.prepareStackTrace
    Object.defineProperty(Error, 'prepareStackTrace', { get: () => format, set: () => console.log('assigned') })
    class Job { async forget() { await mutex.acquire() } }
    await new Job().forget()
    const collector = setInterval(gc, 10)
    await new Promise((resolve) => process.once('warning', resolve))
    clearInterval(collector)
    await client.close()`
  const { output, errors } = await run(hosts, program, '--expose-gc').ended
  assert.equal(output, '', errors)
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
