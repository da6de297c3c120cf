// Takes a lock from Jest, from bundles and from a route of Next.js. Runs in a project with the package and .ci/tools/node-deployments.

import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { nodeFileTrace } from '@vercel/nft'
import { build } from 'esbuild'
import webpack from 'webpack'

process.env.NEXT_TELEMETRY_DISABLED = '1'

function write(file, text) {
  mkdirSync(dirname(file), { recursive: true })
  writeFileSync(file, text)
}

const run = (...args) => spawnSync(process.execPath, args, { encoding: 'utf8', timeout: 600_000 })

function succeeds(...args) {
  const { status, stdout, stderr } = run(...args)
  assert.equal(status, 0, stdout + stderr)
}

/** Returns a folder from which no node_modules can be found. */
function elsewhere(t) {
  const folder = mkdtempSync(join(tmpdir(), 'zkcoord-'))
  t.after(() => rmSync(folder, { recursive: true }))
  return folder
}

write(
  'main.mjs',
  `import * as zkcoord from 'zkcoord'
   import { exercise } from './exercise.cjs'
   exercise(zkcoord)`,
)

test('Jest loads it for one test file after another', () => {
  const contents = `test('locks', () => require('../exercise.cjs').exercise(require('zkcoord')), 60_000)`
  for (const name of ['a', 'b']) write(`tests/${name}.test.js`, contents)
  succeeds('node_modules/jest/bin/jest.js', '--runInBand', '--roots', 'tests')
})

test("Jest's fake timers do not silence callbacks", () => {
  const contents = `test('closes', async () => {
    jest.useFakeTimers()
    const client = await require('zkcoord').connect(process.env.ZKCOORD_HOSTS)
    await Promise.all([new Promise((resolve) => client.onState(resolve)), client.close()])
  }, 60_000)`
  write('timers/fake.test.js', contents)
  succeeds('node_modules/jest/bin/jest.js', '--runInBand', '--roots', 'timers')
})

test('a bundle of esbuild works, or names the setting', async () => {
  const options = { entryPoints: ['main.mjs'], bundle: true, platform: 'node' }
  await build({ ...options, external: ['zkcoord'], outfile: 'out/external.cjs' })
  succeeds('out/external.cjs')
  for (const [format, outfile] of Object.entries({ cjs: 'out/whole.cjs', esm: 'out/whole.mjs' })) {
    await build({ ...options, format, outfile })
    assert.match(run(outfile).stderr, /Error: zkcoord was bundled.*--external:zkcoord/s)
  }
})

test('a bundle of webpack works, or names the setting', async () => {
  const bundle = async (filename, externals) => {
    const options = { entry: './main.mjs', target: 'node', mode: 'none', output: { filename }, externals }
    const stats = await promisify(webpack)(options)
    assert(!stats.hasErrors(), String(stats))
    return `dist/${filename}`
  }
  succeeds(await bundle('external.cjs', { zkcoord: 'commonjs zkcoord' }))
  assert.match(run(await bundle('whole.cjs', {})).stderr, /Error: zkcoord was bundled.*externals/s)
})

test('the files that @vercel/nft traces are enough', async (t) => {
  const folder = elsewhere(t)
  for (const file of (await nodeFileTrace(['main.mjs'])).fileList) cpSync(file, join(folder, file))
  succeeds(join(folder, 'main.mjs'))
})

test('a route of a standalone Next.js takes a lock', { timeout: 900_000 }, async (t) => {
  write('next.config.js', `module.exports = { output: 'standalone', serverExternalPackages: ['zkcoord'] }`)
  write(
    'app/lock/route.js',
    `import { connect } from 'zkcoord'
     export async function POST() {
       const client = await connect(process.env.ZKCOORD_HOSTS)
       return new Response(await client.mutex('/next').run((guard) => String(guard.token)).finally(() => client.close()))
     }`,
  )
  succeeds('node_modules/next/dist/bin/next', 'build')
  const folder = elsewhere(t)
  cpSync('.next/standalone', folder, { recursive: true, verbatimSymlinks: true })
  const free = createServer().listen(0, '127.0.0.1')
  await once(free, 'listening')
  const env = { ...process.env, HOSTNAME: '127.0.0.1', PORT: free.address().port }
  await once(free.close(), 'close')
  const server = spawn(process.execPath, [join(folder, 'server.js')], { env, stdio: ['ignore', 'pipe', 'inherit'] })
  t.after(() => server.kill('SIGKILL'))
  // Its first line comes when it listens.
  await once(server.stdout, 'data')
  const response = await fetch(`http://127.0.0.1:${env.PORT}/lock`, { method: 'POST' })
  assert.match(await response.text(), /^\d+$/)
})
