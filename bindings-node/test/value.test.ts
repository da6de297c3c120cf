import assert from 'node:assert/strict'

import { InvalidArgumentError } from 'zkcoord'

import { scenario, TIMEOUT } from './support.js'

scenario('a value is set, read, watched and deleted', async ({ client }) => {
  const own = await client()
  const value = own.value('/config/a')
  const contents = value.watch()
  assert.equal(await value.get(), null)
  assert.equal((await contents.next()).value, null)
  assert.equal(await value.compareAndSet(null, ''), true)
  assert.deepEqual((await contents.next()).value, { data: Buffer.of(), version: 0 })
  await contents.return()
  await value.set(Uint8Array.of(0, 255), { timeout: TIMEOUT })
  assert.equal(await value.compareAndSet(0, 'late'), false)
  assert.deepEqual(await value.get({ stale: true }), { data: Buffer.of(0, 255), version: 1 })
  assert.deepEqual(await own.value('/config').children(), ['a'])
  assert.equal(await value.delete({ version: 0 }), false)
  assert.equal(await value.delete(), true)
})

scenario('bad arguments of a value are refused', async ({ client }) => {
  const own = await client()
  assert.throws(() => own.value('a'), InvalidArgumentError)
  await assert.rejects(own.value('/a').set(Buffer.alloc(1_000_001)), InvalidArgumentError)
  await assert.rejects(own.value('/a').compareAndSet(0.5, ''), InvalidArgumentError)
  await assert.rejects(own.value('/a').delete(0 as never), InvalidArgumentError)
})
