import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'

import { connect } from 'zkcoord'
import { MemoryServer } from 'zkcoord/testing'

import * as page from './page.js'
import { endsWith, run } from './process.js'
import { aborted, REFUSING, SHORT_SESSION, TIMEOUT, unix } from './support.js'

const CLI = fileURLToPath(new URL('../dist/cli.js', import.meta.url))
const portOf = (server: MemoryServer) => server.hosts.replace(/.*:/, '')

test('the client knows when expire returns, and its signal aborts afterwards', async () => {
  await using server = await MemoryServer.start()
  await using client = await connect(server.hosts)
  const guard = await client.mutex('/lock').acquire()
  const session = client.sessionId
  server.expire(session)
  assert(!guard.isHeld)
  assert(![0n, session].includes(client.sessionId))
  await once(guard.signal, 'abort', { signal: AbortSignal.timeout(TIMEOUT) })
})

test('callbacks run while the globals that Jest fakes do nothing', async () => {
  await using server = await MemoryServer.start()
  const program = `
    setInterval(() => {}, 1000)
    queueMicrotask = setTimeout = setInterval = setImmediate = process.nextTick = () => {}
    const guard = await mutex.acquire()
    await new Promise((onQueued) => mutex.acquire({ onQueued }).catch(() => {}))
    await Promise.all([new Promise((done) => guard.onRevoke(done)), client.requestRevoke(guard.node)])
    await Promise.all([new Promise((done) => client.onState(done)), client.close()])
    process.exit(7)`
  assert.deepEqual(await run(server.hosts, program).ended, endsWith('', 7))
})

test('the program of the manual runs', async () => {
  const program = page.write('testing.mjs', page.find(page.blocks('testing'), 'MemoryServer'))
  assert.deepEqual(await page.run(program, REFUSING).ended, page.prints(''))
})

test('a lock is lost during a long pause, and is available after its release', async () => {
  await using server = await MemoryServer.start()
  await using client = await connect(server.hosts, SHORT_SESSION)
  const guard = await client.mutex('/lock').acquire()
  server.pause()
  await aborted(guard.signal)
  server.resume()
  await guard.release()
  await using other = await connect(server.hosts)
  assert((await other.mutex('/lock').run(({ token }) => token)) > guard.token)
})

test('a restart keeps data and sessions', async () => {
  await using server = await MemoryServer.start()
  await using client = await connect(server.hosts, { sessionTimeout: TIMEOUT })
  const session = client.sessionId
  await client.counter('/runs').increment()
  server.stop()
  assert(!server.isRunning())
  server.start()
  assert.equal(await client.counter('/runs').increment(), 2n)
  assert.equal(client.sessionId, session)
})

test('errors name their cause', async () => {
  await using server = await MemoryServer.start()
  await assert.rejects(MemoryServer.start({ port: Number(portOf(server)) }), /port \d+: .*(in use|os error 10048)/)
  await assert.rejects(MemoryServer.start({ port: 65536 }), /port 65536/)
  await assert.rejects(MemoryServer.start({ tickTime: 0 }), /tick time/)
  assert.throws(() => server.expire(1n), /does not know it/)
  await server.close()
  assert.throws(() => server.pause(), /closed/)
})

test('a server outlives its last reference', async () => {
  await using outer = await MemoryServer.start()
  const program = `
    const address = (await (await import('zkcoord/testing')).MemoryServer.start()).hosts
    for (let round = 0; round < 3; round++) await new Promise(setImmediate).then(() => gc())
    const own = await (await import('zkcoord')).connect(address)
    console.log(await own.counter('/runs').increment())
    process.exit()`
  assert.deepEqual(await run(outer.hosts, program, '--expose-gc').ended, endsWith('1n\n'))
})

unix(test)('zkcoord dev serves until Ctrl-C', async (context) => {
  // A stopped server keeps its port from being handed out.
  await using reserved = await MemoryServer.start()
  reserved.stop()
  const dev = spawn(process.execPath, [CLI, 'dev', '--json', '--port', portOf(reserved)])
  context.after(() => dev.kill())
  const [line] = await once(dev.stdout, 'data', { signal: AbortSignal.timeout(TIMEOUT) })
  assert.deepEqual(JSON.parse(line), { hosts: `localhost:${portOf(reserved)}`, server: 'memory' })
  {
    await using client = await connect(reserved.hosts)
    assert.equal(await client.counter('/runs').increment(), 1n)
  }
  dev.kill('SIGINT')
  assert.deepEqual(await once(dev, 'exit'), [0, null])
})

test('zkcoord dev explains why it does not start', async () => {
  await using server = await MemoryServer.start()
  for (const [args, code, message] of [
    [['dev', '--port', portOf(server)], 69, /(in use|os error 10048).*--port/],
    [['dev', '--port', 'x'], 64, /from 1 to 65535/],
    [['ls'], 64, /Python package/],
  ] as const) {
    const { status, stderr } = spawnSync(process.execPath, [CLI, ...args], { encoding: 'utf8', timeout: TIMEOUT })
    assert.equal(status, code)
    assert.match(stderr, message)
  }
})
