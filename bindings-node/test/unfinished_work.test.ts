// A generator does its work when it is iterated, which is after the lock has been released.

import assert from 'node:assert/strict'

import { scenario } from './support.js'

function* generate() {
  yield assert.fail('it has run')
}

async function* generateAsync() {
  yield assert.fail('it has run')
}

const UNFINISHED: [() => unknown, RegExp][] = [
  [generate, /must not be a generator function/],
  [generateAsync, /must not be a generator function/],
  [generate.bind(null), /generator/],
  [() => generate(), /returned a generator/],
  [() => generateAsync(), /returned a generator/],
  [async () => generateAsync(), /returned a generator/],
]

scenario('no lock runs a generator, and each is free afterwards', async ({ client }) => {
  const own = await client()
  const runners: { run(fn: () => unknown): Promise<unknown> }[] = [
    own.mutex('/mutex'),
    own.reentrantMutex('/reentrant'),
    own.rwLock('/rw').write,
    own.semaphore('/semaphore', { permits: 1 }),
    own.multiMutex(['/a', '/b']),
    own.election('/leader'),
    { run: (fn) => own.locks.request('name', fn) },
  ]
  for (const runner of runners) {
    for (const [fn, message] of UNFINISHED)
      await assert.rejects(runner.run(fn), { name: 'InvalidArgumentError', message })
    assert.deepEqual([...((await runner.run(() => [1, 2].values())) as Iterable<number>)], [1, 2])
  }
})

scenario('a job that returns a generator does not count', async ({ client }) => {
  const job = (await client()).once('/job')
  for (const [fn, message] of UNFINISHED) await assert.rejects(job.run(fn), { name: 'InvalidArgumentError', message })
  assert.equal(await job.run(() => 'ran'), 'ran')
})

scenario('a loader that returns a generator counts neither as found nor as missed', async ({ client }) => {
  const misses = (await client()).missGuard('/misses', { threshold: 2 })
  assert.equal(await misses.load('key', () => null), null)
  for (const [fn, message] of UNFINISHED)
    await assert.rejects(misses.load('key', fn), { name: 'InvalidArgumentError', message })
  let loads = 0
  for (let i = 0; i < 2; i++) await misses.load('key', () => void loads++)
  assert.equal(loads, 1)
})
