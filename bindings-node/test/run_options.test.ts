// Values that end up in the place of options.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'

import { InvalidArgumentError } from 'zkcoord'

import { scenario, TIMEOUT } from './support.js'

scenario('throwOnLoss is an unknown option', async ({ client }) => {
  const own = await client()
  const [options, unknown] = [{ throwOnLoss: true } as never, { argument: 'options.throwOnLoss' }]
  await assert.rejects(
    own.mutex('/lock').run(() => {}, options),
    unknown,
  )
  await assert.rejects(
    own.locks.request('web', options, () => {}),
    unknown,
  )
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
