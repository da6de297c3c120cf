// The options of acquire(), for every kind of lock.

import assert from 'node:assert/strict'

import {
  type AcquireOptions,
  AcquireTimeoutError,
  type Client,
  type Guard,
  InvalidArgumentError,
  LockLostError,
} from 'zkcoord'

import { aborted, eventually, proxied, scenario } from './support.js'

interface Lock {
  acquire(options?: AcquireOptions): Promise<Guard>
  run(fn: (guard: Guard) => unknown, options?: AcquireOptions): Promise<unknown>
}

const locks: Record<string, (client: Client) => Lock> = {
  mutex: (client) => client.mutex('/lock'),
  'reentrant mutex': (client) => client.reentrantMutex('/lock'),
  'read/write lock': (client) => client.rwLock('/lock').write,
  'multi mutex': (client) => client.multiMutex(['/lock', '/other']),
  semaphore: (client) => client.semaphore('/lock', { permits: 1 }),
}

for (const [name, make] of Object.entries(locks)) {
  scenario(`a ${name} bounds its hold and its queue, and tells the position`, async ({ client, children }) => {
    const [holder, waiter, third] = [make(await client()), make(await client()), make(await client())]
    const positions: number[] = []
    const hanging = await holder.acquire()
    // A caller of a semaphore leaves the gate soon after it has got its permits, and counts as a waiter until then.
    await eventually(async () => (await children('/lock/locks')).length === 0, 'nobody is at the gate')
    const waiting = waiter.acquire({ onQueued: (position) => positions.push(position) })
    await eventually(() => positions.length > 0, 'the waiter learns its position')
    await assert.rejects(third.acquire({ maxWaiters: 0 }), (error) => {
      return error instanceof AcquireTimeoutError && error.message.includes('at most 0 may')
    })
    hanging.maxHold(1)
    const guard = await waiting
    assert(hanging.signal.reason instanceof LockLostError, String(hanging.signal.reason))
    assert.deepEqual(positions, [1])
    assert(guard.token > hanging.token)
    await guard.release()
  })

  scenario(`a function that holds a ${name} for longer than maxHold loses it`, async ({ client }) => {
    const lock = make(await client())
    const reason = await lock.run((guard) => aborted(guard.signal).then((why) => guard.isHeld || why), { maxHold: 50 })
    assert(reason instanceof LockLostError && reason.message.endsWith('longer than maxHold'), String(reason))
  })
}

scenario('the last limit of a hold counts', async ({ client }) => {
  const mutex = (await client()).mutex('/lock')
  await using guard = await mutex.acquire({ maxHold: 60_000 })
  guard.maxHold(2_000)
  guard.maxHold(Infinity)
  await using limited = await (await client()).mutex('/other').acquire({ maxHold: 2_100 })
  await aborted(limited.signal)
  assert(guard.isHeld)
})

scenario('limits that are not valid are refused', async ({ client, children }) => {
  const own = await client()
  const guard = await own.mutex('/held').acquire()
  const isInvalid = (Class: typeof TypeError | typeof RangeError, name: string) => (error: unknown) => {
    assert(error instanceof InvalidArgumentError && error instanceof Class, String(error))
    assert.equal(error.argument, name)
    return error.message.startsWith(`${name} `)
  }
  for (const [name, outOfRange, wrongType] of [
    ['maxHold', [0, -1, NaN], ['5', 5n, null]],
    ['maxWaiters', [-1, 1.5, Infinity, 2 ** 32], ['5', 5n, null]],
    ['onQueued', [], [5, null, {}]],
  ] as const) {
    const refuses = async (value: unknown, Class: typeof TypeError | typeof RangeError) => {
      for (const make of Object.values(locks)) {
        const options = { [name]: value } as never
        await assert.rejects(make(own).acquire(options), isInvalid(Class, name))
        await assert.rejects(
          make(own).run(() => {}, options),
          isInvalid(Class, name),
        )
      }
    }
    for (const value of outOfRange) await refuses(value, RangeError)
    for (const value of wrongType) await refuses(value, TypeError)
  }
  await assert.rejects(own.mutex('/lock').acquire({ maxHold: -1 }), /maxHold -1: must be positive$/)
  for (const value of [-1, NaN]) assert.throws(() => guard.maxHold(value), isInvalid(RangeError, 'limit'))
  for (const value of ['5', undefined]) {
    assert.throws(() => guard.maxHold(value as never), isInvalid(TypeError, 'limit'))
  }
  guard.check()
  assert.deepEqual(await children('/lock'), [])
})

proxied(
  'a listener of the position adds at most one read of the queue for each waiter',
  async ({ client, children, proxy }) => {
    const mutex = (await client()).mutex('/lock')
    /** Returns how often the queue is read while eight tasks take a turn each. */
    const reads = async (options?: AcquireOptions) => {
      const holder = await mutex.acquire()
      await proxy.clearFrames()
      const turns = Array.from({ length: 8 }, () => mutex.run(() => {}, options))
      await eventually(async () => (await children('/lock')).length === 9, 'all tasks wait')
      await Promise.all([holder.release(), ...turns])
      return (await proxy.frames()).filter(({ direction, op }) => direction === 'request' && op === 'get_children')
        .length
    }
    const [plain, withListener] = [await reads(), await reads({ onQueued: () => {} })]
    assert(withListener <= plain + 8, `${withListener} reads, and ${plain} without a listener`)
  },
)
