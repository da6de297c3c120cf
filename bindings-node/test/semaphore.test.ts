import assert from 'node:assert/strict'

import { AcquireTimeoutError, InvalidArgumentError } from 'zkcoord'

import { acquireAndAbort, eventually, scenario, type TestContext, TIMEOUT } from './support.js'

/** Waits for a number of callers at the gate of `/limit`. A caller leaves it soon after it has got its permits. */
const atTheGate = (children: TestContext['children'], count: number) =>
  eventually(async () => (await children('/limit/locks')).length === count, `${count} callers are at the gate`)

scenario('no more permits are granted than exist', async ({ client, children }) => {
  const [semaphore, other] = [await client(), await client()].map((own) => own.semaphore('/limit', { permits: 3 }))
  const two = await semaphore!.acquire({ permits: 2 })
  const one = await other!.acquire()
  assert.equal((await children('/limit/leases')).length, 3)
  assert.equal(await semaphore!.tryAcquire(), null)
  await assert.rejects(other!.acquire({ timeout: 50 }), AcquireTimeoutError)
  await two.release()
  assert.equal(await other!.tryAcquire({ permits: 3 }), null)
  const again = await other!.tryAcquire({ permits: 2, timeout: TIMEOUT })
  assert(again && again.token > one.token && one.isHeld)
  await Promise.all([one.release(), again.release()])
  assert.deepEqual(await children('/limit/leases'), [])
})

scenario('an aborted acquire leaves no nodes and rejects with the reason', async ({ client, children }) => {
  const semaphore = (await client()).semaphore('/limit', { permits: 1 })
  const holder = await semaphore.acquire()
  const controller = new AbortController()
  await atTheGate(children, 0)
  const waiting = semaphore.acquire({ signal: controller.signal })
  await atTheGate(children, 1)
  controller.abort('enough')
  await assert.rejects(waiting, (error) => error === 'enough')
  await atTheGate(children, 0)
  await holder.release()
  for (let round = 0; round < 40; round++) {
    await acquireAndAbort((options) => semaphore.acquire(options), round % 8)
  }
  await eventually(async () => (await children('/limit/leases')).length === 0, 'all permits are released')
})

scenario('invalid numbers of permits are refused', async ({ client }) => {
  const own = await client()
  const bad = [0, -1, 1.5, NaN, Infinity, 2 ** 31, 2 ** 32 + 1, '3', 3n, null, {}] as never[]
  for (const permits of bad) {
    assert.throws(() => own.semaphore('/limit', { permits }), InvalidArgumentError)
    const semaphore = own.semaphore('/limit', { permits: 3 })
    const refused = { name: 'InvalidArgumentError', message: /^permits .*: must be/ }
    await assert.rejects(semaphore.acquire({ permits }), refused)
    await assert.rejects(semaphore.tryAcquire({ permits }), refused)
  }
  assert.throws(() => own.semaphore('/limit', {} as never), /permits undefined: must be/)
  assert.throws(() => own.semaphore('/limit', undefined as never), /permits undefined: must be/)
  assert.throws(() => own.semaphore('/limit', 3 as never), /options 3: must be/)
  await assert.rejects(own.semaphore('/limit', { permits: 3 }).acquire({ permits: 4 }), /permits "4": must be/)
  own.semaphore('/limit', { permits: 2 ** 31 - 1 })
})

scenario('the first try gets a permit; holders and waiters are listed', async ({ client, children }) => {
  const own = await client()
  const semaphore = own.semaphore('/limit', { permits: 3 })
  assert.deepEqual([...(await semaphore.inspect())], [])
  const first = await semaphore.tryAcquire({ timeout: TIMEOUT })
  assert(first)
  const rest = await semaphore.acquire({ permits: 2 })
  await atTheGate(children, 0)
  const waiting = semaphore.acquire()
  await atTheGate(children, 1)
  const queue = await semaphore.inspect({ timeout: TIMEOUT })
  assert.deepEqual(
    queue.map(({ role }) => role),
    ['holder', 'holder', 'holder', 'waiter'],
  )
  assert.deepEqual(queue.warnings, [])
  await assert.rejects(semaphore.acquire({ timeout: 0 }), /all are held by /)
  const other = own.semaphore('/limit', { permits: 4 })
  assert.equal(await other.tryAcquire(), null, 'a caller with another number passes no waiter')
  await first.release()
  await Promise.all([rest.release(), (await waiting).release()])
})
