import assert from 'node:assert/strict'

import { AcquireTimeoutError, BadDataError, InvalidArgumentError } from 'zkcoord'

import { scenario, TIMEOUT } from './support.js'

scenario('all clients together get no more permits than the limit', async ({ client }) => {
  const [limiter, other] = [await client(), await client()].map((own) => {
    return own.rateLimiter('/limit', { permits: 3, per: 3_600_000 })
  })
  assert.equal(await limiter!.acquire({ permits: 3, timeout: TIMEOUT }), undefined)
  assert.equal(await other!.tryAcquire({ permits: 2 }), false)
  assert.equal(await other!.tryAcquire({ timeout: TIMEOUT }), false)
  assert.equal(await limiter!.tryAcquire(), false)
  await assert.rejects(limiter!.acquire({ timeout: 1_000 }), AcquireTimeoutError)
  await assert.rejects(other!.acquire({ timeout: 0 }), { code: 'ERR_ZKCOORD_TIMEOUT' })
  assert.deepEqual([limiter!.stats().count, limiter!.stats().timeouts], [1, 1])
})

scenario('a waiter gets its permit, or ends with its signal', async ({ client }) => {
  const own = await client()
  const quick = own.rateLimiter('/quick', { permits: 2, per: 200, burst: 1 })
  assert.equal(await quick.tryAcquire({ timeout: TIMEOUT }), true)
  for (let n = 0; n < 3; n++) await quick.acquire()
  const limiter = own.rateLimiter('/slow', { permits: 1, per: 3_600_000 })
  await limiter.acquire()
  const controller = new AbortController()
  const waiting = limiter.acquire({ signal: controller.signal })
  controller.abort('enough')
  await assert.rejects(waiting, (error) => error === 'enough')
})

scenario('other data and too many permits are refused', async ({ client, observer, chroot }) => {
  const own = await client()
  const limiter = own.rateLimiter('/limit', { permits: 3 })
  await assert.rejects(limiter.acquire({ permits: 4 }), InvalidArgumentError)
  await limiter.acquire()
  await observer.create(`${chroot}/other`, Uint8Array.of(1, 2, 3))
  await assert.rejects(own.rateLimiter('/other', { permits: 3 }).acquire(), BadDataError)
  for (const permits of [0, -1, 1.5, NaN, 2 ** 32, '1', 1n, null]) {
    const refused = { name: 'InvalidArgumentError', message: /^permits / }
    await assert.rejects(limiter.acquire({ permits: permits as never }), refused)
    await assert.rejects(limiter.tryAcquire({ permits: permits as never }), refused)
  }
})

scenario('a decision tells what is left and when to come back', async ({ client }) => {
  const limiter = (await client()).rateLimiter('/limit', { permits: 3, per: 3_600_000 })
  const { resetAfter, ...decision } = await limiter.check({ permits: 2 })
  assert.deepEqual(decision, { allowed: true, limit: 3, remaining: 1, retryAfter: 0, per: 3_600_000, degraded: false })
  assert.ok(resetAfter > 3_500_000 && resetAfter < 3_700_000)
  const refused = await limiter.peek({ permits: 2 })
  assert.ok(!refused.allowed && refused.remaining === 1 && refused.retryAfter > 3_500_000)
  assert.equal(await limiter.tryAcquire(), true)
  await limiter.reset()
  assert.equal(await limiter.tryAcquire({ permits: 3 }), true)
})

scenario('an update changes the limit', async ({ client }) => {
  const limiter = (await client()).rateLimiter('/limit', { permits: 0.5, per: 3_600_000, onUnreachable: 'allow' })
  assert.equal((await limiter.check()).per, 7_200_000)
  await limiter.update({ permits: 6, timeout: TIMEOUT })
  assert.equal((await limiter.peek()).remaining, 5)
  await assert.rejects(limiter.update({ permits: 0 }), RangeError)
})

scenario('a limiter without numbers uses the stored limit', async ({ client }) => {
  const own = await client()
  await own.rateLimiter('/limit', { permits: 7, per: 3_600_000 }).acquire()
  assert.equal((await own.rateLimiter('/limit').check()).limit, 7)
  await assert.rejects(own.rateLimiter('/unused', { name: 'script' }).check(), /no stored limit/)
})
