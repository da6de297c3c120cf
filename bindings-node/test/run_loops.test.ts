// What `run` and `close` do with the errors, signals and async contexts of JavaScript.

import assert from 'node:assert/strict'
import { subscribe } from 'node:diagnostics_channel'
import { setTimeout as sleep } from 'node:timers/promises'

import { type CallOptions, type Client, ClosedError, type Guard, type LogMessage } from 'zkcoord'

import * as page from './page.js'
import { endsWith, run } from './process.js'
import { aborted, eventually, proxied, scenario, TIMEOUT, timed, unix } from './support.js'

/** The grace period of the session of `run`, and of `LONG_SESSION`. A close that waits in vain takes this long. */
const GRACE = 22_500
const LONG_SESSION = { sessionTimeout: 60_000 }

const log: string[] = []
subscribe('zkcoord', (line) => log.push((line as LogMessage).message))
const logged = (pattern: RegExp) => eventually(() => log.some((line) => pattern.test(line)), `the log has ${pattern}`)

scenario('a leader may wrap its loss, but not mix it with another error', async ({ client }) => {
  const election = (await client()).election('/leader')
  const survives = (wrap: (loss: unknown) => unknown) => {
    let terms = 0
    const lead = async (guard: Guard) => {
      if (terms++ > 0) return true
      guard.maxHold(1)
      throw wrap(await aborted(guard.signal))
    }
    return election.run(lead).catch(() => false)
  }
  const cyclic = new Error('cyclic')
  cyclic.cause = cyclic
  assert(await survives((cause) => new AggregateError([new Error('wrapped', { cause }), AbortSignal.abort().reason])))
  assert.equal(await survives((loss) => new AggregateError([loss, new Error('other')])), false)
  for (const other of [new AggregateError([]), cyclic, undefined, Object.create(null), Symbol(), '\ud800']) {
    assert.equal(await survives(() => other), false)
  }
})

scenario('a failure is logged and retried until an async handler rejects', async ({ client }) => {
  const zk = await client()
  const [shards, election, bad] = [zk.shards('/retried', { count: 2 }), zk.election('/leader'), new Error('a bad row')]
  const seen: unknown[] = []
  const onError = async (...args: unknown[]) => {
    await sleep(10)
    if (seen.push(args) % 2 === 0) throw new Error('enough')
  }
  const fail = () => Promise.reject(bad)
  const work = (shard: number, guard: Guard) => (shard === 1 ? fail() : aborted(guard.signal).then(fail))
  await assert.rejects(shards.run(work, { onError }), /enough/)
  await assert.rejects(election.run(fail, { onError }), /enough/)
  assert.deepEqual(seen, [[1, bad], [1, bad], [bad], [bad]])
  await logged(/will be retried.*\/retried.*a bad row/)
  await assert.rejects(election.run(fail, { onError: 1 as never }), { argument: 'onError' })
})

scenario('an election that has left ends normally, even if its signal aborts next', async ({ client }) => {
  const [election, stop] = [(await client()).election('/leader'), new AbortController()]
  election.leave()
  assert.equal(await election.run(() => 'led'), null)
  const lead = () => [election.resign(), stop.abort()]
  assert.equal(await election.run(lead, { signal: stop.signal }), null)
})

scenario('an abort withdraws a job that has not started, and spares one that has', async ({ client }) => {
  const job = (await client()).once('/job', { on: 'start' })
  const [early, late] = [new AbortController(), new AbortController()]
  const call = job.run(() => assert.fail('started'), { signal: early.signal, timeout: TIMEOUT })
  // The turn is granted while the event loop is blocked.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000)
  early.abort()
  await assert.rejects(call, { name: 'AbortError' })
  const runs = async () => (await job.run(() => late.abort(), { signal: late.signal, timeout: TIMEOUT })) !== null
  await eventually(runs, 'the job runs')
  assert((await job.status()).lastSuccess)
})

scenario('a close waits for other functions, but not for those around it', async ({ client }) => {
  const zk = await client(LONG_SESSION)
  const closing = new AbortController()
  let job: Promise<unknown> | undefined
  await new Promise((started) => {
    const work = (guard: Guard) => {
      started(guard)
      return aborted(closing.signal).then(() => sleep(100, 'recorded'))
    }
    job = zk.once('/job').run(work, { timeout: TIMEOUT })
  })
  let took = Infinity
  const close = async () => {
    await sleep(1)
    closing.abort()
    took = await timed(zk.close)
  }
  const leading = zk.election('/leader').run(() => zk.shards('/shards', { count: 1 }).run(close))
  await assert.rejects(leading, ClosedError)
  assert.equal(await job, 'recorded')
  assert(took < GRACE)
})

scenario(
  'a run that awaits its own close gets it back, and keeps its lock until it ends',
  async ({ client, children }) => {
    const zk = await client({ ...LONG_SESSION, gracePeriod: 500 })
    assert.equal((await zk.mutex('/lock').run(() => zk.close().then(() => children('/lock')))).length, 1)
    await eventually(async () => (await children('/lock')).length === 0, 'the lock is free')
  },
)

scenario('a function that outlasts a close is logged', async ({ client }) => {
  const zk = await client({ ...LONG_SESSION, gracePeriod: 100 })
  await new Promise((started) => zk.election('/overrun').run(() => new Promise(started)))
  assert((await timed(zk.close)) < GRACE)
  await logged(/still running after its grace period.*\/overrun/)
})

scenario('process.exit does not wait for functions, on any thread', async ({ hosts }) => {
  const hang = (path: string) => `
    await new Promise((started) => client.shards('${path}', { count: 1 }).run(() => new Promise(started)))
    await new Promise((started) => client.once('${path}-job').run(() => new Promise(started), { timeout: 30_000 }))`
  const worker = `import('zkcoord').then(async ({ connect }) => {
    const client = await connect('${hosts}', { sessionTimeout: 60_000 })
    ${hang('/worker')}
    require('node:worker_threads').parentPort.postMessage('started')
  })`
  const code = `
    import { once } from 'node:events'
    import { Worker } from 'node:worker_threads'
    ${hang('/main')}
    await once(new Worker(${JSON.stringify(worker)}, { eval: true, execArgv: [] }), 'message')
    process.stdout.write(String(Date.now()), () => process.exit(7))`
  const end = await run(hosts, code).ended
  assert.deepEqual(end, endsWith(end.output, 7))
  assert(Date.now() - Number(end.output) < GRACE)
})

scenario('a leader that never ends keeps its lock, but not the process alive', async ({ hosts }) => {
  const code = `
    const election = client.election('/leader')
    await new Promise((started) => election.run(() => new Promise(() => started())))
    for (let round = 0; round < 5; round++) await election.leader().then(() => gc())
    console.log(election.isLeader)`
  assert.deepEqual(await run(hosts, code, '--expose-gc').ended, endsWith('true\n'))
})

unix(scenario)('the SIGTERM handler of the manual lets all functions finish', async ({ hosts }) => {
  const service = page.run(page.write('service.mjs', page.find(page.blocks('node'), 'shards.leave()')), hosts)
  await eventually(() => service.output().match(/started/g)?.length === 4, 'all shards have started')
  service.child.kill('SIGTERM')
  const { code, output } = await service.ended
  assert.deepEqual([code, output.match(/finished/g)?.length], [0, 4])
})

for (const [name, step] of Object.entries({
  'one lock': 'mutex.run(batch)',
  'several locks': 'client.mutex(path).run(batch)',
  'a lock and a counter': 'mutex.run(batch).then(() => client.counter(path).increment())',
  'Web Locks': 'client.locks.request("outbox", batch)',
  jobs: 'client.once(path, { key: String(Math.random()) }).run(batch, { timeout: 30_000 })',
})) {
  scenario(`workers that loop over ${name} do not crash before their close resolves`, async ({ hosts }) => {
    const code = `
      import { setTimeout as sleep } from 'node:timers/promises'
      let stop
      new Promise((resolve) => (stop = resolve)).then(() => client.close()).finally(() => process.exit())
      async function work(path, batch) {
        for (;;) await ${step}
      }
      const last = () => sleep(300, stop()).then(() => console.log('finished'))
      Promise.all([work('/short', () => sleep(1)), work('/long', last)]).catch(() => process.exit(1))`
    assert.deepEqual(await run(hosts, code).ended, endsWith('finished\n'))
  })
}

scenario('a nested call that a close refuses fails while the outer lock is still held', async ({ client }) => {
  const zk = await client(LONG_SESSION)
  await zk.mutex('/lock').run(async (guard) => {
    void zk.close()
    await assert.rejects(zk.once('/job').begin({ timeout: TIMEOUT }), ClosedError)
    await guard.create('/checkpoint', '')
  })
})

scenario('a close waits for the run that started it, whose cleanup may take a lock', async ({ client, children }) => {
  const zk = await client(LONG_SESSION)
  let closed: Promise<string> | undefined
  await zk.mutex('/lock').run(async (guard) => {
    closed = zk.close().then(() => zk.state)
    await aborted(guard.signal)
    await zk.mutex('/cleanup').run((inner) => inner.create('/checkpoint', ''))
  })
  assert.deepEqual([await closed, await children('/lock')], ['closed', []])
})

proxied('only an error that an outage caused is retried', async ({ client, proxy }) => {
  const zk = await client(LONG_SESSION)
  const [election, visits] = [zk.election('/leader'), zk.counter('/visits')]
  const survives = (wrap: (cause: unknown) => unknown) => {
    let terms = 0
    const lead = async () => {
      if (terms++ > 0) return true
      await proxy.holdReplies()
      const error = await visits.get({ timeout: 50 }).catch(wrap)
      await proxy.holdReplies(false)
      throw error
    }
    return election.run(lead).catch(() => false)
  }
  assert.equal(await survives((cause) => new AggregateError([new Error('wrapped', { cause })])), true)
  assert.equal(await survives(() => new Error('a bad row')), false)
})

scenario('process.exit does not wait for a guard that was granted during a close', async ({ hosts }) => {
  const code = `
    const patient = await connect(hosts, { sessionTimeout: 60_000, gracePeriod: 3_600_000 })
    await patient.mutex('/lock').run(async () => {
      patient.close()
      const guard = await patient.mutex('/bare').acquire()
      process.exit(guard.isHeld ? 7 : 1)
    })`
  assert.deepEqual(await run(hosts, code).ended, endsWith('', 7))
})

scenario('a run that a close aborts rejects while the close still waits', async ({ client }) => {
  const own = await client()
  let closed: Promise<void> | undefined
  const other = await new Promise<() => void>((started) => {
    void own.mutex('/other').run(() => new Promise<void>((end) => started(end)))
  })
  const run = own.mutex('/lock').run(async ({ signal }) => {
    closed = own.close()
    throw await aborted(signal)
  })
  await assert.rejects(run, { name: 'LockLostError' })
  await own.counter('/requeued').increment()
  other()
  await closed
})

/** Calls `fn` while a close of the client waits for a function, which runs until `fn` has ended. */
async function duringClose(client: Client, fn: () => Promise<void>): Promise<void> {
  const finish = await new Promise<() => void>((started) => {
    void client.mutex('/slow').run(() => new Promise<void>((end) => started(end)))
  })
  let isClosed = false
  const closed = client.close().then(() => (isClosed = true))
  await fn().finally(finish)
  assert(!isClosed, 'a refusal has waited for the close')
  await closed
}

scenario('a delayed refusal ends at the timeout or signal of its call', async ({ client }) => {
  const [closing, closed] = [await client({ ...LONG_SESSION, gracePeriod: 60_000 }), await client()]
  const work = () => assert.fail()
  const runs = (zk: Client): ((options: CallOptions) => Promise<unknown>)[] => [
    ...[
      zk.mutex('/a'),
      zk.reentrantMutex('/b'),
      zk.multiMutex(['/c']),
      zk.semaphore('/d', { permits: 1 }),
      zk.once('/e'),
    ].map((recipe) => (options: CallOptions) => recipe.run(work, options)),
    (options) => zk.locks.request('f', options, work),
  ]
  const [mutex, counter, group] = [closed.mutex('/g'), closed.counter('/h'), closed.group('/i')]
  const calls = [...runs(closing), ...runs(closed)]
  calls.push(
    (options) => mutex.tryAcquire(options),
    (options) => counter.get(options),
    (options) => group.join('member', '', options),
  )
  await closed.close()
  await duringClose(closing, async () => {
    for (const call of calls) {
      await assert.rejects(call({ timeout: 200 }), { name: 'AcquireTimeoutError' })
      await assert.rejects(call({ signal: AbortSignal.timeout(200) }), { name: 'TimeoutError' })
    }
  })
})

scenario('a refusal waits for the close if its call has no timeout, or a long one', async ({ client }) => {
  const own = await client(LONG_SESSION)
  let refusals: Promise<void>[] = []
  await duringClose(own, async () => {
    const calls = [own.once('/job').run(() => {}), own.mutex('/lock').run(() => {}, { timeout: 2 ** 32 })]
    refusals = calls.map((call) => assert.rejects(call, ClosedError))
    assert.equal(await Promise.race([...refusals, sleep(300, 'pending')]), 'pending')
  })
  await Promise.all(refusals)
})
