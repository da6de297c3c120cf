// Outcomes that are known at once do not wait for the event loop, and still let it run.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import type { Client, RateLimiter } from 'zkcoord'

import { scenario, TIMEOUT } from './support.js'

async function spent(client: Client): Promise<RateLimiter> {
  const limiter = client.rateLimiter('/limit', { permits: 1, per: 3_600_000 })
  await limiter.acquire({ timeout: TIMEOUT })
  assert.equal((await limiter.check()).allowed, false)
  return limiter
}

async function settlesInMicrotasks(call: Promise<unknown>): Promise<boolean> {
  let isSettled = false
  const settling = call.then(() => (isSettled = true))
  for (let n = 0; n < 20; n++) await undefined
  const wasSettled = isSettled
  await settling
  return wasSettled
}

scenario('a local refusal does not wait for the event loop', async ({ client }) => {
  const limiter = await spent(await client())
  let atOnce = 0
  for (let n = 0; n < 50; n++) {
    await sleep(2)
    if (await settlesInMicrotasks(limiter.check())) atOnce++
  }
  // The limiter reads its node again from time to time.
  assert.ok(atOnce > 25, String(atOnce))
})

scenario('busy work between the calls makes every other one wait for the event loop', async ({ client }) => {
  const limiter = await spent(await client())
  let wasAtOnce = false
  for (let n = 0; n < 20; n++) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2)
    const isAtOnce = await settlesInMicrotasks(limiter.check())
    assert.ok(!(wasAtOnce && isAtOnce))
    wasAtOnce = isAtOnce
  }
})

scenario('a timer ends a loop of lingering locks, and leaves the lock free', async ({ client }) => {
  const mutex = (await client()).mutex('/lock', { linger: 60_000 })
  for (let n = 0; n < 20; n++) {
    const signal = AbortSignal.timeout(20)
    const loop = async () => {
      for (;;) await (await mutex.acquire({ signal })).release()
    }
    await assert.rejects(loop, { name: 'TimeoutError' })
  }
  await (await mutex.acquire({ timeout: TIMEOUT })).release()
})

scenario('an aborted call takes nothing, even if its outcome was known', async ({ client }) => {
  const own = await client()
  const numbers = own.counter('/numbers').block(100)
  const first = await numbers.take()
  await assert.rejects(numbers.take({ signal: AbortSignal.abort() }), { name: 'AbortError' })
  assert.equal(await numbers.take(), first + 1n)
  const mutex = own.mutex('/lock', { linger: 60_000 })
  await (await mutex.acquire()).release()
  const controller = new AbortController()
  const acquiring = mutex.acquire({ signal: controller.signal })
  controller.abort()
  await assert.rejects(acquiring, { name: 'AbortError' })
  await (await mutex.acquire({ timeout: TIMEOUT })).release()
})

scenario('busy work under a lingering lock lets the event loop turn', async ({ client }) => {
  const mutex = (await client()).mutex('/lock', { linger: 60_000 })
  await mutex.run(() => {})
  let hasTurned = false
  // Node delivers up to a thousand outcomes in one turn, if each is there before the previous delivery ends.
  for (let row = 0; row < 250 && !hasTurned; row++) {
    await mutex.run(() => {
      if (row === 10) setImmediate(() => (hasTurned = true))
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2)
    })
  }
  assert.ok(hasTurned)
})
