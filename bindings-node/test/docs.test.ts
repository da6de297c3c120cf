// Runs the code of docs/node.md, and the JavaScript of other pages: each program by itself, and the snippets in between one after the other.

import assert from 'node:assert/strict'

import { blocks, example, find, prints, run, write } from './page.js'
import { eventually, scenario, unix } from './support.js'

const page = ['node', 'election'].flatMap((name) => blocks(name))
const consumer = page.find((block) => block.includes('requeue'))!

/** Writes the code of a guide, and returns a copy whose timeouts suit a loaded machine and whose jobs are due each second. */
function patient(name: string, code: string): string {
  write(`${name}.mjs`, code) // .ci/docs/guide.py looks for the unchanged blocks
  const changed = code
    .replace(/timeout: \d_000/g, 'timeout: 30_000')
    .replace(/schedule: '.*?'/g, "schedule: '* * * * * *'")
  return write(`${name}-patient.mjs`, changed)
}

scenario('the program with a lock', async ({ hosts, client }) => {
  const file = write('lock.mjs', find(page, 'AcquireTimeoutError').replace('localhost:2181', hosts))
  const { code, output } = await run(file, hosts).ended
  assert.equal(code, 0)
  assert.match(output, /^writing with token \d+\n$/)
  const guard = await (await client()).mutex('/locks/report').acquire()
  assert.deepEqual(await run(file, hosts).ended, prints('the lock is busy, or ZooKeeper is unreachable\n'))
  guard.check()
})

scenario('the calls of the guides', async ({ hosts }) => {
  const file = write('recipes.mjs', example('recipes.mjs'))
  const { code, output } = await run(file, hosts).ended
  assert.equal(code, 0)
  assert.match(
    output,
    /^held by \S+\n9 left, request 1, 1 failed\nallowed\nweb-1 is alive\nprimary: db-2\nreport \d+\n$/,
  )
  assert.match((await run(file, hosts).ended).output, /\ndone by \S+\n$/)
})

for (const framework of ['express', 'fastify']) {
  const code = example(`middleware/${framework}_limit.mjs`)
  unix(scenario)(`the HTTP server with a rate limit, in ${framework}`, async ({ hosts }) => {
    // The deadline is not the subject, and a request that misses it would pass uncounted.
    const file = write(`${framework}.mjs`, code.replace('timeout: 2_000', 'timeout: 30_000'))
    const servers = [run(file, hosts), run(file, hosts)]
    await eventually(() => servers.every(({ output }) => output().includes('port ')), 'both servers listen')
    const statuses: number[] = []
    for (let number = 0; number < 16; number++) {
      const port = /port (\d+)/.exec(servers[number % 2]!.output())?.[1]
      const response = await fetch(`http://127.0.0.1:${port}/`, { headers: { connection: 'close' } })
      assert.equal(await response.text(), response.ok ? 'hello\n' : 'too many requests\n')
      assert.equal(response.headers.get('ratelimit-remaining'), String(Math.max(9 - number, 0)))
      assert.equal(response.headers.has('retry-after'), !response.ok)
      statuses.push(response.status)
    }
    assert.deepEqual(statuses, [...Array(10).fill(200), ...Array(6).fill(429)])
    for (const { child } of servers) child.kill('SIGTERM')
    for (const { ended } of servers) assert.deepEqual([(await ended).code, (await ended).signal], [0, null])
  })
}

unix(scenario)('the HTTP server that refuses late writes', async ({ hosts, client }) => {
  const server = run(write('receiver.mjs', example('fencing/receiver.mjs')), hosts)
  await eventually(() => server.output().includes('port '), 'the server listens')
  const url = `http://127.0.0.1:${/port (\d+)/.exec(server.output())![1]}/december`
  const late = await (await client()).mutex('/locks/report').acquire()
  await late.release()
  process.env.REPORTS = url
  assert.deepEqual(await run(write('sender.mjs', example('fencing/sender.mjs')), hosts).ended, prints('written\n\n'))
  const put = async (headers: Record<string, string>) =>
    (await fetch(url, { method: 'PUT', body: 'draft', headers })).status
  assert.equal(await put({ 'fencing-token': String(late.token), connection: 'close' }), 409)
  assert.equal(await put({ connection: 'close' }), 400)
  server.child.kill('SIGTERM')
  assert.equal((await server.ended).code, 0)
})

scenario('the program that prints warnings', async ({ hosts, observer, chroot }) => {
  const loses = `
    import { connect } from 'zkcoord'
    console.warn = (line) => { console.log(line); process.exit() }
    const client = await connect(process.env.ZKCOORD_HOSTS)
    const guard = await client.mutex('/lock').acquire()
    console.log(guard.node)
    setInterval(() => {}, 1_000)`
  const { ended, output } = run(write('log.mjs', find(page, 'diagnostics_channel') + loses), hosts)
  await eventually(() => output().endsWith('\n'), 'it holds the lock')
  await observer.delete(chroot + output().trim())
  assert.match((await ended).output, /^zkcoord: lock lost node=\/lock\//m)
})

scenario('the lines that report metrics', async ({ hosts }) => {
  const code = `
    import { connect } from 'zkcoord'
    const client = await connect(process.env.ZKCOORD_HOSTS)
    ${blocks('metrics').join('')}
    console.log((await register.metrics()).includes('zkcoord_session_state{state="connected"} 1'))`
  assert.deepEqual(await run(write('metrics.mjs', code), hosts).ended, prints('true\n'))
})

scenario('the worker of shards, and its checkpoints', async ({ hosts }) => {
  const [worker, checkpoints] = blocks('shards')
  const code = `
    import { connect } from 'zkcoord'
    const client = await connect(process.env.ZKCOORD_HOSTS)
    const processOrders = () => shards.leave()
    ${worker}
    ${checkpoints}
    let deployed
    const processBatch = (_shard, position) => (console.log(position), deployed.leave(), position + 10)
    for (let deploy = 0; deploy < 2; deploy++) await (deployed = client.shards('/deployed', { count: 1 })).run(work)`
  const ended = await run(write('shards.mjs', code), hosts).ended
  const positions = ended.output.trim().split('\n')
  assert(positions.length >= 2)
  assert.deepEqual(ended, prints(positions.map((_, batch) => `${10 * batch}\n`).join('')))
})

const [leader, serverWithJob, lockingProgram, usingGuard] = blocks('shutdown')

scenario('the leader stops at SIGTERM', async ({ hosts }) => {
  const code = `
    import { setTimeout as sleep } from 'node:timers/promises'
    import { connect } from 'zkcoord'
    const hosts = process.env.ZKCOORD_HOSTS
    async function lead({ signal }) {
      process.emit('SIGTERM')
      await sleep(60_000, null, { signal }).catch(() => console.log('stopped'))
    }
    ${leader}`
  assert.deepEqual(await run(write('shutdown.mjs', code), hosts).ended, prints('stopped\n'))
})

scenario('the server and its job finish after SIGTERM', async ({ hosts, client }) => {
  const code = `
    import { createServer } from 'node:http'
    import { setTimeout as sleep } from 'node:timers/promises'
    import { connect } from 'zkcoord'
    const hosts = process.env.ZKCOORD_HOSTS
    const server = createServer().listen(0, '127.0.0.1')
    async function writeReport() {
      process.emit('SIGTERM')
      console.log(await sleep(200, 'written'))
    }
    ${serverWithJob}`
  assert.deepEqual(await run(patient('stopped-server', code), hosts).ended, prints('written\n'))
  assert((await (await client()).once('/jobs/report').status()).lastSuccess)
})

for (const state of ['holds', 'waits for']) {
  scenario(`the program that ${state} a lock exits quietly at SIGTERM`, async ({ hosts, client, children }) => {
    const other = state === 'holds' ? null : await (await client()).mutex('/locks/report').acquire()
    const code = `
      import { setTimeout as sleep } from 'node:timers/promises'
      import { connect } from 'zkcoord'
      const hosts = process.env.ZKCOORD_HOSTS
      const writeReport = (_token, options) => sleep(60_000, null, options)
      process.on('newListener', (event) => event === 'SIGTERM' && setTimeout(() => process.emit(event), 500).unref())
      ${lockingProgram}`
    assert.deepEqual(await run(patient(`stopped-${state[0]}`, code), hosts).ended, prints(''))
    assert.equal((await children('/locks/report')).length, other ? 1 : 0)
  })
}

scenario('a guard under `await using` keeps its lock through a close', async ({ hosts }) => {
  const code = `
    import { connect } from 'zkcoord'
    const [client, other] = await Promise.all([0, 1].map(() => connect(process.env.ZKCOORD_HOSTS)))
    async function writeReport() {
      await client.close()
      console.log(await other.mutex('/locks/report').tryAcquire())
    }
    {
      ${usingGuard}
    }
    await other.mutex('/locks/report').run(() => console.log('free'))`
  assert.deepEqual(await run(patient('using', code), hosts).ended, prints('null\nfree\n'))
})

// What the snippets of each guide print, one after the other.
const GUIDES = {
  counters: /^R&D 3n\n$/,
  groups: /^web-1 10.0.0.7:8080\nroute \[\]\n$/,
  inspect: /^(write\n){20}[\d.]+ [\d.]+ [\d.]+\n[\d.e-]+\n$/,
  locks: /^(write\n){6}$/,
  'lost-locks': /^(write\n){3}$/,
  once: /^(write\n){7}\S+Z \S+Z (true|false) false false\n$/,
  '../examples/paid_api/README': /^(complete\n){2}$/,
  '../examples/plans/README': /^2\n$/,
  'rate-limits': /^200 \{.*'RateLimit-Limit': '100'.*\}\n(call\n){3}$/s,
  values: /^db-1:5432\nroute db-1:5432\n$/,
}

for (const [guide, printed] of Object.entries(GUIDES)) {
  scenario(`the snippets of ${guide}.md`, async ({ hosts }) => {
    const prologue = `
      import { AcquireTimeoutError, connect, keyPath } from 'zkcoord'
      import { setTimeout as sleep } from 'node:timers/promises'
      const client = await connect(process.env.ZKCOORD_HOSTS)
      const callApi = () => console.log('call')
      const complete = () => (console.log('complete'), 950)
      const write = (token) => { console.log((token instanceof Temporal.PlainDate || token > 0n) && 'write'); process.emit('SIGTERM') } // ends a served job
      const writeReport = write
      const migrate = (guard) => write(guard.token)
      const routeTo = (target) => { console.log('route', target); process.exit() } // ends a watch`
    const code = [prologue, ...blocks(guide).map((snippet) => `{\n${snippet}}`)].join('\n')
    const ended = await run(patient(`guide-${guide.replaceAll('/', '-')}`, code), hosts).ended
    assert.equal(ended.code, 0)
    assert.match(ended.output, printed)
  })
}

scenario('the upgrade steps of the changelog', async ({ hosts }) => {
  const prologue = `
    import { connect, LockLostError } from 'zkcoord'
    const client = await connect(process.env.ZKCOORD_HOSTS)
    const limiter = client.rateLimiter('/limit', { permits: 100, per: 1_000 })
    const mutex = client.mutex('/lock')
    const rows = [1, 2]
    const work = () => console.log('work')`
  const code = [prologue, ...blocks('../CHANGELOG').map((step) => `{\n${step}}`)].join('\n')
  assert.deepEqual(await run(patient('changelog', code), hosts).ended, prints('work\n'.repeat(4)))
})

scenario('the consumer puts a waiting message back before it exits', async ({ hosts, client }) => {
  const guard = await (await client()).mutex('/locks/stock').acquire()
  const code = `
    import { setTimeout as sleep } from 'node:timers/promises'
    import { connect } from 'zkcoord'
    const client = await connect(process.env.ZKCOORD_HOSTS)
    const requeue = () => sleep(200).then(() => console.log('requeued'))
    const queue = { subscribe(deliver) { deliver({ requeue }); return { stop() {} } } }
    ${consumer}
    process.emit('SIGTERM')`
  assert.deepEqual(await run(write('consumer.mjs', code), hosts).ended, prints('requeued\n'))
  guard.check()
})

scenario('a budget stops a flood of new keys, and a saved key is found', async ({ hosts }) => {
  const code = `
    import { AcquireTimeoutError, connect, keyPath } from 'zkcoord'
    const client = await connect(process.env.ZKCOORD_HOSTS)
    class TooManyMisses extends Error {}
    const database = new Map()
    let queries = 0
    const query = (key) => (queries++, database.get(key))
    const store = (key, value) => database.set(key, value)
    ${blocks('miss-guard').join('')}
    queries = 0
    const flood = await Promise.allSettled(Array.from({ length: 200 }, (_, key) => findUser(String(key), 'crawler')))
    console.log(queries, flood.filter(({ reason }) => reason instanceof TooManyMisses).length)
    for (let n = 0; n < 3; n++) await findUser('ada', 'grace')
    await saveUser('ada', 'Ada')
    for (let n = 0; n < 25; n++) if ((await findUser('ada', 'grace')) !== 'Ada') console.log('absent')`
  assert.deepEqual(await run(patient('budget', code), hosts).ended, prints('20 180\n'))
})

scenario('the snippets between the programs', async ({ hosts }) => {
  const snippets = page.filter((block) => !block.startsWith('import ') && block !== consumer)
  assert(snippets.length >= 4)
  const prologue = `
    import { connect } from 'zkcoord'
    const client = await connect(process.env.ZKCOORD_HOSTS)
    const writeReport = (token) => console.log('report', token > 0n)
    const write = writeReport
    const schedule = (token) => console.log('leading', token > 0n)`
  const code = [prologue, ...snippets.map((snippet) => `{\n${snippet}}`), `await client.close()`].join('\n')
  assert.deepEqual(
    await run(write('snippets.mjs', code), hosts).ended,
    prints('report true\nreport true\nreport true\nleading true\n'),
  )
})
