import assert from 'node:assert/strict'
import { getEventListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'

import { AcquireTimeoutError, type Client, type Guard } from 'zkcoord'

import { acquireAndAbort, eventually, LATENESS, proxied, scenario, TIMEOUT, timed } from './support.js'

proxied('the calls of one client start in order, with or without options', async ({ client, proxy }) => {
  await proxy.holdReplies()
  const own = await client({ wait: false })
  const [numbers, order] = [[...Array(12).keys()], [] as number[]]
  const options = [{}, { timeout: TIMEOUT }, { signal: new AbortController().signal }, { onQueued() {} }]
  const runs = numbers.map((number) => own.mutex('/new/lock').run(() => order.push(number), options[number % 4]))
  await Promise.all([...runs, proxy.holdReplies(false)])
  assert.deepEqual(order, numbers)
})

scenario('tryAcquire acquires a free lock and does not wait for a held one', async ({ client, children }) => {
  const [mine, other] = [(await client()).mutex('/lock'), (await client()).mutex('/lock')]
  const guard = await mine.tryAcquire()
  assert(guard?.isHeld)
  assert.equal(await other.tryAcquire(), null)
  await guard.release()
  await (await other.tryAcquire())?.release()
  assert.deepEqual(await children('/lock'), [])
})

scenario('a timed out acquire rejects in time and leaves no node', async ({ client, children }) => {
  const holder = await (await client()).mutex('/lock').acquire()
  const mutex = (await client()).mutex('/lock')
  const took = await timed(() =>
    assert.rejects(mutex.acquire({ timeout: 500 }), (error) => {
      assert(error instanceof AcquireTimeoutError)
      assert.equal(error.code, 'ERR_ZKCOORD_TIMEOUT')
      assert.match(error.message, /\/lock/)
      return true
    }),
  )
  assert(took >= 500 && took < 500 + LATENESS, `it took ${took} ms`)
  await eventually(async () => (await children('/lock')).length === 1, 'the waiter has left')
  assert(holder.isHeld)
})

scenario('a timeout of 0 tries once', async ({ client }) => {
  const mutex = (await client()).mutex('/lock')
  const guard = await mutex.acquire({ timeout: 0 })
  await assert.rejects(mutex.acquire({ timeout: 0 }), AcquireTimeoutError)
  await guard.release()
})

scenario('an aborted acquire leaves no node and rejects with the reason', async ({ client, children }) => {
  const holder = await (await client()).mutex('/lock').acquire()
  const mutex = (await client()).mutex('/lock')
  const controller = new AbortController()
  const waiting = mutex.acquire({ signal: controller.signal })
  await eventually(async () => (await children('/lock')).length === 2, 'the waiter is in the queue')
  const reason = new Error('enough')
  controller.abort(reason)
  await assert.rejects(waiting, (error) => error === reason)
  await eventually(async () => (await children('/lock')).length === 1, 'the waiter has left')
  assert(holder.isHeld)
})

scenario('a signal that was aborted before prevents the call', async ({ client, children }) => {
  const mutex = (await client()).mutex('/lock')
  await assert.rejects(mutex.acquire({ signal: AbortSignal.abort('no') }), (error) => error === 'no')
  await assert.rejects(mutex.tryAcquire({ signal: AbortSignal.abort('no') }), (error) => error === 'no')
  assert.deepEqual(await children('/lock'), [])
})

scenario('an abort at the moment of the grant holds nothing', async ({ client, children }) => {
  const mutex = (await client()).mutex('/lock')
  for (let round = 0; round < 60; round++) {
    await acquireAndAbort((options) => mutex.acquire(options), round % 6)
  }
  await eventually(async () => (await children('/lock')).length === 0, 'the queue is empty')
})

scenario('no listener stays on a signal', async ({ client }) => {
  const mutex = (await client()).mutex('/lock')
  const { signal } = new AbortController()
  const guard = await mutex.acquire({ signal })
  assert.equal(await mutex.tryAcquire({ signal }), null)
  await assert.rejects(mutex.acquire({ signal, timeout: 10 }), AcquireTimeoutError)
  await guard.release()
  assert.equal(getEventListeners(signal, 'abort').length, 0)
})

scenario('the stack of an error shows the method and the caller', async ({ client }) => {
  const mutex = (await client()).mutex('/lock')
  const guard = await mutex.acquire()
  async function callsFromHere() {
    await mutex.acquire({ timeout: 0 })
  }
  await assert.rejects(callsFromHere(), (error: Error) => {
    assert.match(error.stack ?? '', /^AcquireTimeoutError: .*callsFromHere/s)
    return true
  })
  await guard.release()
})

scenario('tasks of one client hand the lock to each other up to the limit', async ({ client }) => {
  const mutex = (await client()).mutex('/lock', { handoff: 2 })
  const guards = await Promise.all(
    Array.from({ length: 6 }, async () => {
      const guard = await mutex.acquire()
      guard.check()
      await guard.release()
      return guard
    }),
  )
  const nodes = guards.map(({ node }) => node)
  assert.equal(new Set(nodes).size, 2, `${nodes}`)
  const { count, p99, holds } = mutex.stats()
  assert.deepEqual([count, holds.count], [6, 6])
  assert(p99 >= 0 && holds.mean >= 0 && holds.stddev >= 0 && holds.p50 <= holds.p99)
})

scenario('a lingering lock stays with its client until another one wants it', async ({ client, children }) => {
  const [own, other] = [await client(), await client()]
  const token = async (client: Client) => {
    const guard = await client.mutex('/lock', { linger: 3_600_000 }).acquire({ timeout: TIMEOUT })
    await guard.release()
    return guard.token
  }
  const first = await token(own)
  assert.equal(await token(own), first)
  assert((await token(other)) > first)
  assert((await token(own)) > first)
  // That acquire may have waited for the other client's linger, and a contended lock does not linger.
  await token(own)
  assert.equal((await children('/lock')).length, 1)
  await own.close()
  assert.deepEqual(await children('/lock'), [])
})

scenario('stats measure the holds', async ({ client }) => {
  const mutex = (await client()).mutex('/lock')
  const guard = await mutex.acquire()
  assert.equal(mutex.stats().holds.count, 0)
  await sleep(50)
  await guard.release()
  const { holds } = mutex.stats()
  assert.equal(holds.count, 1)
  assert(holds.mean >= 49 && holds.p50 >= 49 && holds.p99 < 30_000)
})

scenario('run holds a lock of any kind while its function works', async ({ client, children }) => {
  const own = await client()
  const locks = {
    '/mutex': own.mutex('/mutex'),
    '/reentrant': own.reentrantMutex('/reentrant'),
    '/rw': own.rwLock('/rw').write,
    '/multi': own.multiMutex(['/multi', '/other']),
    '/semaphore/leases': own.semaphore('/semaphore', { permits: 1 }),
  }
  const broken = new Error('broken')
  for (const [path, lock] of Object.entries(locks)) {
    const work = async (guard: Guard) => {
      assert(guard.isHeld)
      assert.equal(await (['/reentrant', '/rw'].includes(path) ? null : lock.tryAcquire()), null)
      return guard.token
    }
    assert((await lock.run(work, { timeout: TIMEOUT })) > 0n)
    await assert.rejects(
      lock.run(() => Promise.reject(broken)),
      (error) => error === broken,
    )
    assert.deepEqual(await children(path), [])
  }
})
