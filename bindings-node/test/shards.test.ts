// Shards that workers share.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import type { Guard } from 'zkcoord'

import { eventually, scenario } from './support.js'

/** Returns a function that records its shards, and ends with an `AbortError` when it has lost one. */
const recording = (shards: Set<number>) => async (shard: number, guard: Guard) => {
  shards.add(shard)
  await sleep(3_600_000, null, { signal: guard.signal }).finally(() => shards.delete(shard))
}

scenario('workers share the shards until they leave', async ({ client }) => {
  const zk = await client()
  const first = zk.shards('/shards', { count: 4, identity: 'a' })
  const [mine, theirs] = [new Set<number>(), new Set<number>()]
  const running = first.run(recording(mine))
  await eventually(() => mine.size === 4, 'the first worker has all')
  const stop = new AbortController()
  const joined = zk.shards('/shards', { count: 4, identity: 'b' }).run(recording(theirs), { signal: stop.signal })
  await eventually(() => theirs.size === 2, 'the second worker has half')
  assert.deepEqual(
    Array.from(await first.owners(), ([shard, owner]) => [shard, owner.identity]),
    [0, 1, 2, 3].map((shard) => [shard, mine.has(shard) ? 'a' : 'b']),
  )
  await assert.rejects(zk.shards('/shards', { count: 5 }).run(assert.fail as never), /have 4 shards/)
  assert.throws(() => zk.shards('/shards', { count: 65_537 }), /count .* must be from 1 to 65536/)
  first.leave()
  await running
  assert.equal(mine.size, 0)
  await eventually(() => theirs.size === 4, 'the second worker has all')
  stop.abort(new Error('stopped'))
  await assert.rejects(joined, /stopped/)
  assert.equal(theirs.size, 0)
})

scenario('a function that fails ends the run, and others take over', async ({ client }) => {
  const zk = await client()
  const [other, working] = [zk.shards('/shards', { count: 4 }), new Set<number>()]
  const running = other.run(recording(working))
  await eventually(() => working.size === 4, 'the other worker has all')
  const failing = zk.shards('/shards', { count: 4 }).run(() => Promise.reject(new Error('broken')))
  await assert.rejects(failing, /broken/)
  await eventually(() => working.size === 4, 'the other worker has all again')
  other.leave()
  await running
})
