// `throwOnLoss`, and values that end up in the place of options.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'

import { InvalidArgumentError, LockLostError } from 'zkcoord'

import { aborted, scenario, TIMEOUT } from './support.js'

const outlast = ({ signal }: { signal: AbortSignal }) => aborted(signal).then(() => 'done')

scenario('run of every lock rejects after a loss only with throwOnLoss', async ({ client }) => {
  const own = await client()
  const { read, write } = own.rwLock('/rw')
  const locks = [
    own.mutex('/a'),
    own.reentrantMutex('/b'),
    own.multiMutex(['/c', '/d']),
    own.semaphore('/e', { permits: 1 }),
  ]
  const losing = { maxHold: 50, throwOnLoss: true }
  for (const lock of [read, write, ...locks]) {
    await assert.rejects(lock.run(outlast, losing), LockLostError)
    await assert.rejects(
      lock.run((guard) => outlast(guard).then(() => assert.fail('its own')), losing),
      /its own/,
    )
    assert.equal(await lock.run(outlast, { maxHold: 50 }), 'done')
    assert.equal(await lock.run(() => 'held', { throwOnLoss: true }), 'held')
    assert.equal(await lock.run((guard) => guard.release().then(() => 'early'), { throwOnLoss: true }), 'early')
    await assert.rejects(lock.run(outlast, { throwOnLoss: 1 as never }), { argument: 'throwOnLoss' })
    await assert.rejects(lock.acquire(losing), { argument: 'options.throwOnLoss' })
  }
  await assert.rejects(own.locks.request('web', losing, outlast), LockLostError)
})

scenario('a bare signal is obeyed where a signal is an option, and refused elsewhere', async ({ client }) => {
  const own = await client()
  const signal = AbortSignal.abort(new Error('stop')) as never
  for (const call of [
    () => own.mutex('/lock').acquire(signal),
    () => own.semaphore('/permits', { permits: 1 }).run(() => {}, signal),
    () => own.locks.request('web', signal, () => {}),
    () => own.counter('/n').get(signal),
    () => own.counter('/n').watch(signal).next(),
    () => own.election('/leader').run(() => {}, signal),
    () => own.once('/job', { key: 'a' }).run(() => {}, signal),
    () => own.shards('/shards', { count: 1 }).run(() => assert.fail('started'), signal),
    async () => (await own.mutex('/lock').acquire()).release(signal),
  ]) {
    await assert.rejects(call, /stop/)
  }
  assert.throws(() => own.mutex('/lock', signal), { argument: 'options.signal' })
  for (const options of [new Date(), new Map([['timeout', 1]]), Promise.resolve({ timeout: 1 })]) {
    await assert.rejects(own.counter('/n').get(options as never), InvalidArgumentError)
  }
})

scenario('a result with a field signal or timeout does not keep release from releasing', async ({ client }) => {
  const mutex = (await client()).mutex('/lock')
  for (const result of [spawnSync('true'), { signal: 'SIGTERM' }, { timeout: false, rows: [] }]) {
    const guard = await mutex.acquire({ timeout: TIMEOUT })
    await Promise.resolve(result as never).then(guard.release)
    assert.equal(guard.isHeld, false)
  }
})
