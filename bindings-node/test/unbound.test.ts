// Methods that are passed as callbacks, without their object.

import assert from 'node:assert/strict'

import type { Guard } from 'zkcoord'

import { eventually, scenario, TIMEOUT } from './support.js'

scenario('release, check and close can be passed as callbacks', async ({ client, children }) => {
  const own = await client()
  const guard = await own.mutex('/lock').acquire()
  await Promise.resolve().then(guard.check).finally(guard.release)
  assert.equal(guard.isHeld, false)
  assert.deepEqual(await children('/lock'), [])
  const asked = await own.mutex('/lock').acquire()
  asked.onRevoke(asked.release)
  await own.requestRevoke(asked.node)
  await eventually(() => !asked.isHeld, 'the holder releases the lock on request')
  await Promise.resolve().finally(own.close)
  assert.equal(own.state, 'closed')
})

scenario('what a promise or an event passes to release or close is ignored', async ({ client, children }) => {
  const own = await client()
  const release = (guard: Guard) => guard.release as (value: unknown) => Promise<void>
  for (const value of [
    'done',
    5,
    true,
    null,
    { rows: [] },
    [1],
    new Event('abort'),
    Object.assign(new Map(), { timeout: 'a' }),
  ]) {
    const guard = await own.mutex('/lock').acquire({ timeout: TIMEOUT })
    await Promise.resolve(value).then(release(guard))
    assert.equal(guard.isHeld, false)
  }
  assert.deepEqual(await children('/lock'), [])
  await (own.close as (...args: unknown[]) => Promise<void>)('SIGTERM', 15)
  assert.equal(own.state, 'closed')
})

scenario('every other method says that it needs its object', async ({ client, children }) => {
  const own = await client()
  const guard = await own.mutex('/lock').acquire()
  const counter = own.counter('/n')
  const locks = [own.mutex('/m'), own.reentrantMutex('/m'), own.multiMutex(['/m']), own.semaphore('/s', { permits: 1 })]
  const counters = [counter, counter.block(10), own.stripedCounter('/s'), own.windowCounter('/w')]
  for (const object of [
    own,
    own.locks,
    guard,
    ...locks,
    ...counters,
    own.rateLimiter('/r', { permits: 1 }),
    own.missGuard('/g'),
    own.once('/o'),
    own.value('/v'),
    own.election('/e'),
    own.group('/group'),
    await own.group('/group').join('a'),
  ]) {
    const { name: type } = object.constructor
    const methods = Object.entries(Object.getOwnPropertyDescriptors(Object.getPrototypeOf(object) as object))
    for (const [name, { value }] of methods) {
      if (typeof value !== 'function' || name === 'constructor' || Object.hasOwn(object, name)) continue
      // Advice about a method that does not exist needs no object.
      if (value.name !== name) continue
      const message = new RegExp(`^${name}\\(\\) was called without its ${type}: call \\w+\\.${name}\\(\\)`)
      const unbound = value as () => unknown
      await assert.rejects(async () => await unbound(), { name: 'TypeError', message })
    }
  }
  const { acquire } = own.mutex('/m')
  await assert.rejects(acquire(), { message: /pass \(\) => mutex\.acquire\(\)/ })
  assert.deepEqual(await children('/m'), [])
  await guard.release()
})
