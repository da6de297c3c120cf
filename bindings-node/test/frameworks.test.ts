// Runs the JavaScript and TypeScript of docs/frameworks.md with the frameworks.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'

import { blocks, find, run, write } from './page.js'
import { eventually, scenario, type TestContext } from './support.js'

// The functions of the user that the recipes call.
const OWN_CODE = `const charge = async (order, token) => ({ order: Number(order), fenced: token > 0n })
const sendReminders = async (token) => console.log('reminders', token > 0n)
`

/** Starts a recipe, passes its address to `test`, and ends it by SIGTERM. Returns its exit code, or the signal that ended it. */
async function serve(file: string, { hosts }: TestContext, test: (address: string) => Promise<void>) {
  const { child, ended, output } = run(file, hosts)
  const port = () => /(?:port |:)(\d+)$/m.exec(output())?.[1]
  await eventually(() => port() !== undefined || child.exitCode !== null, 'it listens')
  await test(`http://127.0.0.1:${port()}`)
  child.kill('SIGTERM')
  const { code, signal } = await ended
  return code ?? signal
}

const pay = (address: string) =>
  fetch(`${address}/orders/7/payment`, { method: 'POST', headers: { connection: 'close' } })

scenario('Express pays under a lock', async (context) => {
  const file = write('recipe-express.mjs', OWN_CODE + find(blocks('frameworks'), '/payment'))
  const end = await serve(file, context, async (address) => {
    const response = await pay(address)
    assert.deepEqual([response.status, await response.text()], [200, 'paid\n'])
  })
  assert.equal(end, 0)
  assert.deepEqual(await context.children('/locks/orders/7'), [])
})

scenario('Fastify leads', async (context) => {
  const file = write('recipe-fastify.mjs', OWN_CODE + find(blocks('frameworks'), 'sendReminders'))
  const end = await serve(file, context, async (address) => {
    const leader = async () => (await fetch(`${address}/leader`, { headers: { connection: 'close' } })).json()
    await eventually(async () => ((await leader()) as { here: boolean }).here, 'it leads')
  })
  assert.equal(end, 0)
  assert.deepEqual(await context.children('/services/reminders'), [])
})

scenario('NestJS injects the client', async (context) => {
  const recipe = find(blocks('frameworks', 'ts'), 'nestjs')
  const source = write('recipe-nestjs.mts', `declare const charge: (order: number, token: bigint) => object\n${recipe}`)
  const compiler = new URL('../node_modules/.bin/tsc', import.meta.url).pathname
  const options = ['--ignoreConfig', '--strict', '--skipLibCheck', '--experimentalDecorators', '--module', 'nodenext']
  execFileSync(compiler, [...options, '--types', 'node', source], { stdio: 'inherit' })
  const file = write('recipe-nestjs.mjs', OWN_CODE + readFileSync(source.replace('.mts', '.mjs'), 'utf8'))
  const end = await serve(file, context, async (address) => {
    assert.deepEqual(await (await pay(address)).json(), { order: 7, fenced: true })
  })
  assert.equal(end, 'SIGTERM') // NestJS sends it to itself again after the shutdown
  assert.deepEqual(await context.children('/locks/orders/7'), [])
})
