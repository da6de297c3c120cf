// Runs the program of docs/tutorial.md, and the service of examples/tutorial with its own tests.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { test } from 'node:test'

import { blocks, run, write } from './page.js'
import { eventually, scenario, TIMEOUT } from './support.js'

// The copies find their imports.
const [main, tests] = ['main.mjs', 'shop.test.mjs', 'shop.mjs'].map((name) =>
  write(name, readFileSync(new URL(`../../examples/tutorial/${name}`, import.meta.url), 'utf8')),
)

scenario('the tutorial prints what it shows', async ({ hosts }) => {
  const file = write('tutorial.mjs', blocks('tutorial').join('').replace('localhost:2181', hosts))
  const [counted, locked, , reported] = blocks('tutorial', 'text')
  const shown = [counted, locked, reported].join('').replaceAll(/token \d+/g, 'token \\d+')
  for (const terminal of 'AB') {
    const lines = shown.match(new RegExp(`(?<=${terminal}: ).*\n`, 'g'))!
    const { code, output } = await run(file, hosts).ended
    assert.equal(code, 0)
    assert.match(output, new RegExp(`^${lines.join('')}$`))
  }
})

test('the tests of the tutorial pass', () => {
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined }
  const ran = spawnSync(process.execPath, [tests!], { env, encoding: 'utf8', timeout: 4 * TIMEOUT })
  assert.equal(ran.status, 0, ran.stdout + ran.stderr)
})

scenario('the service of the tutorial takes a payment, and exits at SIGTERM', async ({ hosts }) => {
  const cwd = mkdtempSync(`${tmpdir()}/shop-`)
  const { child, ended, output } = run(main!, hosts, { cwd })
  await eventually(() => output().endsWith('\n'), 'it listens')
  const url = `${/http\S+/.exec(output())![0]}/orders/7/payment`
  await eventually(async () => (await fetch(url, { method: 'POST' })).ok, 'it has connected')
  child.kill('SIGTERM')
  // On Windows, that kills it.
  assert.equal((await ended).code, process.platform === 'win32' ? null : 0)
  assert.match(output(), /charging order 7/)
  rmSync(cwd, { recursive: true })
})
