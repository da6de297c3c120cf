// The metrics of a client, and the names of counters, limits and jobs. The core tests what is counted.

import assert from 'node:assert/strict'

import { InvalidArgumentError } from 'zkcoord'

import { scenario } from './support.js'

scenario('the figures arrive', async ({ client }) => {
  const one = await client()
  const metrics = await one.mutex('/lock', { name: 'a' }).run(() => {
    assert(one.metricsText().includes('zkcoord_lock_held{kind="mutex",name="a"} 1\n'))
    return one.metrics()
  })
  assert.equal(metrics.value('zkcoord.lock.held', { name: 'a' }), 1)
  assert.equal(metrics.value('zkcoord_lock_held', { name: 'b' }), 0)
  const { name, type, unit, series } = metrics.metrics[0]!
  assert.deepEqual([name, type, unit], ['zkcoord.lock.acquire.duration', 'histogram', 's'])
  const { labels, value, sum, buckets } = series[0]!
  assert.deepEqual(labels, { kind: 'mutex', name: 'a', result: 'acquired' })
  assert.deepEqual([value, buckets.at(-1), sum > 0], [1, [Infinity, 1], true])
  assert.throws(() => metrics.value('held'), InvalidArgumentError)
})

scenario('every name arrives', async ({ client }) => {
  const one = await client()
  const makers: Record<string, (name: string) => unknown> = {
    counter: (name) => one.counter('/a', { name }),
    striped_counter: (name) => one.stripedCounter('/a', { name }),
    window_counter: (name) => one.windowCounter('/a', { name }),
    rate_limiter: (name) => one.rateLimiter('/a', { permits: 1, name }),
    miss_guard: (name) => one.missGuard('/a', { name }),
    once: (name) => one.once('/a', { name }),
  }
  for (const [kind, make] of Object.entries(makers)) {
    make('é')
    assert(one.metricsText().includes(`kind="${kind}",name="é"`), kind)
    for (const bad of [7, 'x'.repeat(1025)]) assert.throws(() => make(bad as string), InvalidArgumentError)
  }
})
