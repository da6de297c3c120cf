// Runs the JavaScript of the main README.

import assert from 'node:assert/strict'

import { blocks, prints, run, write } from './page.js'
import { scenario, unix } from './support.js'

scenario('the program of the README', async ({ hosts, client }) => {
  const [program, ...others] = blocks('../README')
  assert.equal(others.length, 0)
  assert.match(program!, /localhost:2181/)
  const prologue = 'const writeReport = async (token) => console.log(typeof token)\n'
  const code = prologue + program!.replace('localhost:2181', hosts)
  assert.deepEqual(await run(write('readme.mjs', code), hosts).ended, prints('bigint\n'))
  assert.equal(await (await client()).counter('/counters/reports').get(), 1n)
})

unix(scenario)("that program stops cleanly with the manual's handler", async ({ hosts, children }) => {
  const [handler] = /^let isStopping.*?^\}\)$/ms.exec(blocks('shutdown').join(''))!
  const prologue = `
    import { setTimeout as sleep } from 'node:timers/promises'
    ${handler}
    async function writeReport(token, options) {
      process.kill(process.pid)
      await sleep(300, undefined, options)
      console.log('written')
    }\n`
  const code = prologue + blocks('../README')[0]!.replace('localhost:2181', hosts)
  assert.deepEqual(await run(write('readme_stopped.mjs', code), hosts).ended, prints('written\n'))
  assert.deepEqual(await children('/locks/report'), [])
})
