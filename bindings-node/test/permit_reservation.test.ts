import assert from 'node:assert/strict'

import { AcquireTimeoutError, InvalidArgumentError } from 'zkcoord'

import { scenario, TIMEOUT } from './support.js'

const hourly = { permits: 1_000, per: 3_600_000 }
const patient = { timeout: TIMEOUT }

scenario('a reservation is charged its real cost, and a dropped one its estimate', async ({ client }) => {
  const limiter = (await client()).rateLimiter('/tokens', hourly)
  const [cheap, costly] = [await limiter.reserve(400), await limiter.reserve(100, patient)]
  await limiter.reserve(50)
  assert.deepEqual([cheap.permits, cheap.degraded], [400, false])
  await cheap.settle(20, patient)
  await costly.settle(700, patient)
  await assert.rejects(cheap.settle(0), InvalidArgumentError)
  assert.equal((await (await client()).rateLimiter('/tokens').peek(patient)).remaining, 230)
})

scenario('bad arguments change nothing', async ({ client }) => {
  const limiter = (await client()).rateLimiter('/tokens', hourly)
  const reservation = await limiter.reserve(400)
  for (const value of [-1, Number.NaN, '5', undefined, 2 ** 53] as number[]) {
    await assert.rejects(limiter.reserve(value), { argument: 'permits' })
    await assert.rejects(reservation.settle(value), { argument: 'used' })
    await assert.rejects(limiter.pause(value), { argument: 'duration' })
  }
  await reservation.settle(0, patient)
  assert.equal((await limiter.peek(patient)).remaining, 1_000)
})

scenario('a pause stops all clients, and the error tells for how long', async ({ client }) => {
  const [own, other] = [await client(), await client()]
  await own.rateLimiter('/limit', { permits: 5 }).pause(3_600_000)
  await assert.rejects(other.rateLimiter('/limit').reserve(1, patient), (error) => {
    return error instanceof AcquireTimeoutError && Math.abs(error.retryAfter! - 3_600_000) < 300_000
  })
  const guard = await own.mutex('/lock').acquire()
  await assert.rejects(other.mutex('/lock').acquire({ timeout: 10 }), (error) => {
    return error instanceof AcquireTimeoutError && error.retryAfter === undefined
  })
  await guard.release()
})
