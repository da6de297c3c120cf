// Runs the JavaScript and TypeScript of docs/frameworks.md with the frameworks.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { pathToFileURL } from 'node:url'

import { blocks, example, find, prints, run, write } from './page.js'
import { eventually, REFUSING, scenario, type TestContext, unix } from './support.js'

// The functions of the user that the recipes call.
const OWN_CODE = `const charge = async (order, token) => ({ order: Number(order), fenced: token > 0n })
const sendReminders = async (token) => console.log('reminders', token > 0n)
const writeReport = (token) => console.log('report', token > 0n)
`

/** Starts a recipe, passes its address and output to `test`, and ends it by SIGTERM. Returns its exit code, or the signal. */
async function serve(file: string, { hosts }: TestContext, test: (address: string, output: string) => Promise<void>) {
  const { child, ended, output } = run(file, hosts)
  const port = () => /(?:port |:)(\d+)$/m.exec(output())?.[1]
  await eventually(() => port() !== undefined || child.exitCode !== null, 'it listens')
  await test(`http://127.0.0.1:${port()}`, output())
  child.kill('SIGTERM')
  const { code, signal } = await ended
  return code ?? signal
}

const pay = (address: string) =>
  fetch(`${address}/orders/7/payment`, { method: 'POST', headers: { connection: 'close' } })

unix(scenario)('Express pays under a lock', async (context) => {
  const file = write('recipe-express.mjs', OWN_CODE + find(blocks('frameworks'), '/payment'))
  const end = await serve(file, context, async (address) => {
    const response = await pay(address)
    assert.deepEqual([response.status, await response.text()], [200, 'paid\n'])
  })
  assert.equal(end, 0)
  assert.deepEqual(await context.children('/locks/orders/7'), [])
})

unix(scenario)('Express tells a busy order from an outage', async (context) => {
  const file = write('recipe-express.mjs', OWN_CODE + find(blocks('frameworks'), '/payment'))
  await using _guard = await (await context.client()).mutex('/locks/orders/7').acquire()
  const responds = (hosts: string, status: number) =>
    serve(file, { ...context, hosts }, async (address) => assert.equal((await pay(address)).status, status))
  assert.deepEqual(await Promise.all([responds(context.hosts, 409), responds(REFUSING, 503)]), [0, 0])
})

unix(scenario)('Fastify leads again after an error', async ({ hosts }) => {
  const fails = `console.error = console.log\nconst sendReminders = () => Promise.reject('no mail')\n`
  const { child, ended, output } = run(write('failing.mjs', fails + find(blocks('frameworks'), 'sendReminders')), hosts)
  await eventually(() => /no mail.*no mail/s.test(output()) && output().includes('http'), 'it has led twice')
  child.kill('SIGTERM')
  assert.equal((await ended).code, 0)
})

unix(scenario)('Fastify leads', async (context) => {
  const file = write('recipe-fastify.mjs', OWN_CODE + find(blocks('frameworks'), 'sendReminders'))
  const end = await serve(file, context, async (address) => {
    const leader = async () => (await fetch(`${address}/leader`, { headers: { connection: 'close' } })).json()
    await eventually(async () => ((await leader()) as { here: boolean }).here, 'it leads')
  })
  assert.equal(end, 0)
  assert.deepEqual(await context.children('/services/reminders'), [])
})

unix(scenario)('NestJS pays under a lock, and one of two replicas writes the report', async (context) => {
  const recipe = find(blocks('frameworks', 'ts'), 'nestjs')
  const own = 'declare const charge: (order: number, token: bigint) => object, writeReport: (token: bigint) => void\n'
  const source = write('recipe-nestjs.mts', own + recipe)
  const compiler = new URL('../node_modules/.bin/tsc', import.meta.url).pathname
  const options = ['--ignoreConfig', '--strict', '--skipLibCheck', '--experimentalDecorators', '--module', 'nodenext']
  execFileSync(compiler, [...options, '--types', 'node', source], { stdio: 'inherit' })
  // Moves the nightly job, so that its time does not come during the test, and fires it by hand.
  const hour = (new Date().getUTCHours() + 12) % 24
  const compiled = readFileSync(source.replace('.mts', '.mjs'), 'utf8').replaceAll("'0 3 * * *'", `'0 ${hour} * * *'`)
  const fire = `await app.init()
const [cron] = app.get((await import('@nestjs/schedule')).SchedulerRegistry).getCronJobs().values()
cron.waitForCompletion = true
await cron.fireOnTick()
// Old versions of cron do not wait for the tick.
while (!(await (await client()).once('/jobs/report').status()).lastSuccess) await new Promise((go) => setTimeout(go, 20))
console.log('next', cron.nextDate().toMillis())
`
  const file = write('recipe-nestjs.mjs', OWN_CODE + compiled.replace('await app.listen', `${fire}$&`))
  const job = (await context.client()).once('/jobs/report')
  for (const isFirst of [true, false]) {
    const end = await serve(file, context, async (address, output) => {
      assert.deepEqual(await (await pay(address)).json(), { order: 7, fenced: true })
      assert.equal(output.includes('report true'), isFirst)
      assert.ok(output.includes(`next ${(await job.status()).nextDue?.getTime()}\n`), output)
    })
    assert.equal(end, 'SIGTERM') // NestJS sends it to itself again after the shutdown
  }
  assert.deepEqual(await context.children('/locks/orders/7'), [])
})

/** Writes the module for Next.js, whose leader reports the version in its URL, and returns the URL. */
function reloadable(): string {
  const own = `const version = new URL(import.meta.url).search
const writeReport = () => {}
const lead = ({ signal }) => new Promise((resolve) => {
  signal.addEventListener('abort', resolve)
  process.emit('leads', version)
})
`
  return pathToFileURL(write('recipe-next.mjs', own + find(blocks('frameworks'), 'NEXT_PHASE'))).href
}

scenario('a module that is reloaded keeps one session, and its newest version leads', async ({ hosts }) => {
  const server = `
    import { once } from 'node:events'
    import { sharedClient } from 'zkcoord'
    const client = await sharedClient(process.env.ZKCOORD_HOSTS)
    for (const version of [1, 2, 3]) {
      const leads = once(process, 'leads')
      await import('${reloadable()}?' + version)
      const [leading] = await leads
      const [leader] = await client.mutex('/services/reminders').inspect()
      console.log(leading, leader.sessionId === client.sessionId)
    }
    for (const loop of globalThis.zkcoordLoops) loop.leave() // it exits only if no earlier loop is left`
  assert.deepEqual(await run(write('next-dev.mjs', server), hosts).ended, prints('?1 true\n?2 true\n?3 true\n'))
})

scenario('a build neither leads nor serves a job, and needs no servers', async ({ hosts }) => {
  const build = `
    process.env.NEXT_PHASE = 'phase-production-build'
    delete process.env.ZKCOORD_HOSTS
    await import('${reloadable()}')`
  assert.deepEqual(await run(write('next-build.mjs', build), hosts).ended, prints(''))
})

// Routes that both frameworks accept.
const ROUTES = `console.error = () => {}
app.get('/own', (_request, response) => void (response.hijack?.().raw ?? response).end('hello'))
app.get('/denied', () => { throw Object.assign(new Error(), { statusCode: 403 }) })
app.get('/crash', () => { throw new Error() })
app.get('/strict', (_request, response) => response.status(429).header('RateLimit-Remaining', '0').send())
`

for (const framework of ['Express', 'Fastify']) {
  const recipe = example(`middleware/${framework.toLowerCase()}_limit.mjs`)

  unix(scenario)(`${framework} limits the clients of a proxy on a Unix socket`, async ({ hosts }) => {
    const socketPath = `${tmpdir()}/${randomUUID()}`
    const code = recipe.replace('timeout: 2_000', 'timeout: 30_000').replace('port: Number', 'path: String')
    const { child, ended, output } = run(write(`socket-${framework}.mjs`, code), hosts, { port: socketPath })
    await eventually(() => output() !== '', 'it listens')
    const remaining = []
    for (const forwarded of ['203.0.113.7', 'forged, 203.0.113.7', '203.0.113.8', '..', '']) {
      const [response] = await once(
        get({ socketPath, agent: false, headers: { 'x-forwarded-for': forwarded } }),
        'response',
      )
      remaining.push(response.resume().headers['ratelimit-remaining'])
    }
    child.kill('SIGTERM')
    assert.deepEqual(remaining, ['9', '8', '9', '9', '9'])
    assert.equal((await ended).code, 0)
  })

  unix(scenario)(
    `${framework} limits every kind of route, by the caller's address or IPv6 network`,
    async (context) => {
      const code = recipe.replace('timeout: 2_000', 'timeout: 30_000').replace("app.get('/',", `${ROUTES}$&`)
      await serve(write(`routes-${framework}.mjs`, code), context, async (address) => {
        for (const [path, caller, status, remaining] of [
          ['/own', '203.0.113.7', 200, '9'],
          ['/denied', '203.0.113.7:4711', 403, '8'],
          ['/crash', 'forged, 203.0.113.7:4712', 500, '7'],
          ['/unknown', '203.0.113.7', 404, '6'],
          ['/strict', '203.0.113.7', 429, '0'],
          ['/', '2001:db8::7', 200, '9'],
          ['/', '[2001:db8::7]:4711', 200, '8'],
          ['/', '[2001:db8::7]', 200, '7'],
          // One subscriber's network, and then the next one's.
          ['/', '2001:db8:0:100::1', 200, '9'],
          ['/', '2001:DB8:0:100:a:b:c:d', 200, '8'],
          ['/', '2001:db8:0:1ff::2%eth0', 200, '7'],
          ['/', '2001:db8:0:200::1', 200, '9'],
          // A server that listens on IPv6 gets IPv4 addresses in these forms.
          ['/', '203.0.113.8', 200, '9'],
          ['/', '::ffff:203.0.113.8', 200, '8'],
          ['/', '::ffff:cb00:7108', 200, '7'],
          ['/', '::ffff:203.0.113.9', 200, '9'],
        ] as const) {
          const response = await fetch(address + path, { headers: { connection: 'close', 'x-forwarded-for': caller } })
          const seen = [response.status, response.headers.get('ratelimit-remaining')]
          assert.deepEqual(seen, [status, remaining], `${path} from ${caller}`)
        }
      })
    },
  )

  unix(scenario)(`${framework} starts and serves during an outage`, async (context) => {
    await serve(write(`outage-${framework}.mjs`, recipe), { ...context, hosts: REFUSING }, async (address) => {
      const response = await fetch(address, { headers: { connection: 'close' } })
      assert.deepEqual([await response.text(), response.headers.get('ratelimit-limit')], ['hello\n', null])
    })
  })
}
