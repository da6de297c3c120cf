// A function that overruns its grace period keeps its lock until it ends, or its thread does.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'

import { AcquireTimeoutError, type Client, ClosedError } from 'zkcoord'

import { run } from './process.js'
import { eventually, scenario, TIMEOUT } from './support.js'

const GRACE = 100
/** A session that outlasts every wait of a test. */
const OPTIONS = { sessionTimeout: 60_000, gracePeriod: GRACE }

type Start = (client: Client, fn: () => Promise<void>) => Promise<unknown>

/** Each way to run a function. The tests of processes and workers use their source text. */
const WAYS: Record<string, Start> = {
  mutex: (client, fn) => client.mutex('/mutex').run(fn),
  web: (client, fn) => client.locks.request('web', fn),
  leader: (client, fn) => client.election('/leader').run(fn),
  shard: (client, fn) => client.shards('/shards', { count: 1 }).run(fn),
  job: (client, fn) => client.once('/job').run(fn, { timeout: 60_000 }),
  served: (client, fn) => client.once('/served', { every: 100 }).serve(fn),
}

/** Returns a function that ignores its guard, and runs until `finish` is called. */
function stubborn() {
  const state = { hasStarted: false, finish: () => {} }
  const finished = new Promise<void>((resolve) => (state.finish = resolve))
  const fn = () => {
    state.hasStarted = true
    return finished
  }
  return Object.assign(state, { fn })
}

/** Expects that a successor starts when the first function has ended, and not before. */
async function succeeds(first: ReturnType<typeof stubborn>, start: (fn: () => Promise<void>) => Promise<unknown>) {
  const second = stubborn()
  start(second.fn).catch(() => {})
  try {
    await sleep(10 * GRACE)
    assert.equal(second.hasStarted, false)
    first.finish()
    await eventually(() => second.hasStarted, 'the successor runs')
  } finally {
    first.finish()
    second.finish()
  }
}

for (const [name, start] of Object.entries(WAYS)) {
  scenario(`a function keeps its lock after the close has resolved: ${name}`, async ({ client }) => {
    const [own, other, first] = [await client(OPTIONS), await client(), stubborn()]
    const running = start(own, first.fn).catch(() => {})
    await eventually(() => first.hasStarted, 'the function runs')
    await own.mutex('/bare').acquire()
    await own.close({ timeout: TIMEOUT })
    await assert.rejects(own.counter('/n').get(), ClosedError)
    await other.mutex('/bare').run(() => {}, { timeout: 0 })
    await succeeds(first, (fn) => start(other, fn))
    await running
  })
}

scenario('a leader and a shard keep their locks after leave', async ({ client }) => {
  const [own, other] = [await client(OPTIONS), await client()]
  for (const make of [(it: Client) => it.election('/leader'), (it: Client) => it.shards('/shards', { count: 1 })]) {
    const [loop, first] = [make(own), stubborn()]
    const running = loop.run(first.fn)
    await eventually(() => first.hasStarted, 'the function runs')
    loop.leave()
    await succeeds(first, (fn) => make(other).run(fn))
    await running
  }
})

scenario('maxHold ends a lock that has outlasted its client', async ({ client }) => {
  const [own, other] = [await client(OPTIONS), await client()]
  const mutex = other.mutex('/lock')
  const running = own.mutex('/lock').run(async (guard) => {
    await own.close()
    await assert.rejects(mutex.acquire({ timeout: 3 * GRACE }), AcquireTimeoutError)
    guard.maxHold(1)
    await mutex.run(() => {}, { timeout: TIMEOUT })
  })
  await assert.rejects(running, { name: 'LockLostError', message: /maxHold/ })
})

/** Returns a program that starts a function that never ends in each way, and closes its client. */
const overrunning = (hosts: string) => `
  const own = await (await import('${import.meta.resolve('zkcoord')}')).connect('${hosts}', ${JSON.stringify(OPTIONS)})
  for (const start of [${Object.values(WAYS)}]) await new Promise((started) => start(own, () => new Promise(started)).catch(() => {}))
  await own.close()`

async function allAreFree(client: Client): Promise<void> {
  for (const [name, start] of Object.entries(WAYS)) {
    const next = stubborn()
    next.finish()
    start(client, next.fn).catch(() => {})
    await eventually(() => next.hasStarted, `the ${name} is free`)
  }
}

scenario('the process ends by itself, and frees the locks', async ({ hosts, client }) => {
  const { code, signal, errors } = await run(hosts, overrunning(hosts)).ended
  assert.deepEqual([code, signal], [0, null], errors)
  assert.match(errors, /still running after its grace period; other clients wait/)
  await allAreFree(await client())
})

for (const end of ['by itself', 'by terminate']) {
  scenario(`a worker that ends ${end} frees the locks`, async ({ hosts, client }) => {
    const stay = end === 'by terminate' ? 'setInterval(() => {}, 1_000)' : ''
    const code = `(async () => {
      ${overrunning(hosts)}
      require('node:worker_threads').parentPort.postMessage('closed')
      ${stay}
    })()`
    const worker = new Worker(code, { eval: true })
    try {
      const exited = once(worker, 'exit', { signal: AbortSignal.timeout(TIMEOUT) })
      await once(worker, 'message')
      if (stay) await worker.terminate()
      await exited
    } finally {
      await worker.terminate()
    }
    await allAreFree(await client())
  })
}
