import assert from 'node:assert/strict'

import { AcquireTimeoutError, BadDataError, ClosedError, ConnectionLostError, WouldDeadlockError } from 'zkcoord'

import { endsWith, run } from './process.js'
import { eventually, proxied, scenario, TIMEOUT } from './support.js'

scenario('a key with too many misses is answered without a load', async ({ client }) => {
  const [guard, other] = [await client(), await client()].map((own) => own.missGuard('/misses', { threshold: 2 }))
  const asked: string[] = []
  const missing = (key: string) => void asked.push(key)
  assert.equal(await guard!.load('user-42', missing), null)
  const missingLater = async (key: string) => {
    missing(key)
    return null
  }
  assert.equal(await other!.load('user-42', missingLater), null)
  assert.equal(await guard!.load('user-42', () => assert.fail('it was loaded')), null)
  assert.equal(await other!.load('user-42', () => assert.fail('it was loaded'), { timeout: TIMEOUT }), null)
  assert.deepEqual(asked, ['user-42', 'user-42'])
  await other!.forget('user-42', { timeout: TIMEOUT })
  assert.equal(await guard!.load('user-42', () => 'Ann'), 'Ann')
})

scenario('a found value is returned, and clears the misses', async ({ client }) => {
  const guard = (await client()).missGuard('/misses', { threshold: 2, window: 60_000, hold: 30_000 })
  for (const value of [0, '', false, NaN, 0n, { name: 'Ann' }]) {
    await guard.load('key', () => undefined)
    assert.equal(await guard.load('key', async () => value), value)
  }
})

scenario('a function that loads its own key is refused, and may load others', async ({ client }) => {
  const guard = (await client()).missGuard('/misses')
  const other = () => guard.load('other', () => 1)
  const nested = guard.load('key', async (key) => {
    assert.deepEqual(await Promise.all([other(), other()]), [1, 1])
    return await guard.load(key, () => 2)
  })
  await assert.rejects(nested, WouldDeadlockError)
})

scenario('an exception passes through, and lets the next caller load', async ({ client }) => {
  const guard = (await client()).missGuard('/misses', { threshold: 1 })
  const broken = new Error('the database is down')
  const throwing = () => {
    throw broken
  }
  await assert.rejects(guard.load('key', throwing), (error) => error === broken)
  await assert.rejects(
    guard.load('key', async () => throwing()),
    (error) => error === broken,
  )
  assert.equal(await guard.load('key', () => 1, { timeout: TIMEOUT }), 1)
})

scenario('a value is returned although it cannot be reported', async ({ client }) => {
  const own = await client()
  const guard = own.missGuard('/misses')
  await guard.load('key', () => null)
  const closing = async () => {
    await own.close()
    return 'the value'
  }
  assert.equal(await guard.load('key', closing), 'the value')
})

scenario('one caller loads a key at a time, and the others wait until the timeout or the abort', async ({ client }) => {
  const [guard, other] = [await client(), await client()].map((own) => own.missGuard('/misses'))
  let done: ((_: null) => void) | undefined
  const loading = guard!.load('key', () => new Promise<null>((resolve) => (done = resolve)))
  await eventually(() => done !== undefined, 'the first caller loads')
  await assert.rejects(
    other!.load('key', () => 1, { timeout: 300 }),
    AcquireTimeoutError,
  )
  const signal = AbortSignal.timeout(100)
  await assert.rejects(
    other!.load('key', () => 1, { signal }),
    (error) => error === signal.reason,
  )
  assert.equal(await other!.load('another', () => 1), 1)
  done!(null)
  assert.equal(await loading, null)
})

scenario('keys are bytes, and strings stand for their UTF-8', async ({ client, children }) => {
  const guard = (await client()).missGuard('/misses', { threshold: 1 })
  await guard.load('é', () => null)
  assert.equal(await guard.load(new TextEncoder().encode('é'), () => assert.fail('it was loaded')), null)
  const bytes = Uint8Array.of(0xff, 0, 0xfe)
  await guard.load(bytes, (key) => void assert.equal(key, bytes))
  await guard.load('', () => null)
  assert.equal((await children('/misses')).length, 3)
  for (const key of [5, null, undefined, ['a'], '\ud800']) {
    const refused = { name: 'InvalidArgumentError', message: /^key / }
    await assert.rejects(
      guard.load(key as never, () => null),
      refused,
    )
    await assert.rejects(guard.forget(key as never), refused)
  }
  await assert.rejects(guard.load('key', null as never), { name: 'InvalidArgumentError', message: /^fn null/ })
})

scenario('data in another format and a closed client are refused', async ({ client, children }) => {
  const own = await client()
  const guard = own.missGuard('/misses')
  await guard.load('key', () => null)
  const [node] = await children('/misses')
  const lock = await own.mutex('/lock').acquire()
  await lock.setData(`/misses/${node}`, Uint8Array.of(1, 2, 3))
  await assert.rejects(
    guard.load('key', () => assert.fail('it was loaded')),
    BadDataError,
  )
  await own.close()
  await assert.rejects(
    guard.load('key', () => null),
    ClosedError,
  )
  await assert.rejects(guard.forget('key'), ClosedError)
})

scenario('calls that wait for a key share the value', async ({ client }) => {
  const own = await client()
  let loads = 0
  const load = async () => {
    loads++
    await own.counter('/counter').get()
    return { loads }
  }
  const guard = own.missGuard('/misses')
  const values = await Promise.all(Array.from({ length: 50 }, () => guard.load('key', load)))
  assert.equal(loads, 1)
  assert.ok(values.every((value) => value === values[0]))
  const alone = own.missGuard('/misses', { share: false })
  await Promise.all(Array.from({ length: 5 }, () => alone.load('key', load)))
  assert.equal(loads, 6)
})

scenario('a value is not kept for a load that never ends', async ({ hosts }) => {
  const { ended } = run(
    hosts,
    `
    import { setTimeout as sleep } from 'node:timers/promises'
    const guard = client.missGuard('/misses', { loadTimeout: 50 })
    let isLoading = false
    guard.load('key', () => new Promise(() => (isLoading = true)))
    while (!isLoading) await sleep(10)
    const load = () => guard.load('key', () => ({ name: 'Ann' }))
    const values = []
    const loadTwice = async () => {
      for (const value of await Promise.all([load(), load()])) values.push(new WeakRef(value))
    }
    for (let n = 0; n < 5; n++) await loadTwice()
    for (let n = 0; n < 5; n++) {
      await sleep(10)
      gc()
    }
    console.log(values.length, values.filter((value) => value.deref()).length)`,
    '--expose-gc',
  )
  assert.deepEqual(await ended, endsWith('10 0\n'))
})

scenario('an exception reaches one caller, and a slow load lets others go on', async ({ client }) => {
  const guard = (await client()).missGuard('/misses', { loadTimeout: 100 })
  let loads = 0
  const failOnce = async () => {
    if (++loads === 1) throw new Error('once')
    return loads
  }
  const outcomes = await Promise.allSettled([guard.load('key', failOnce), guard.load('key', failOnce)])
  assert.deepEqual(outcomes.map(({ status }) => status).sort(), ['fulfilled', 'rejected'])
  const done: ((value: string) => void)[] = []
  const slow = guard.load('slow', () => new Promise<string>((resolve) => done.push(resolve)))
  await eventually(async () => done.length === 1, 'the load has begun')
  assert.equal(await guard.load('slow', () => 'early'), 'early')
  done[0]!('late')
  assert.equal(await slow, 'late')
})

proxied('without servers a guard does what was chosen', async ({ client, proxy }) => {
  const own = await client()
  const [raising, allowing, denying] = (['raise', 'allow', 'deny'] as const).map((onUnreachable) =>
    own.missGuard('/misses', { onUnreachable }),
  )
  await proxy.refuse()
  await eventually(async () => own.state === 'suspended', 'the connection is lost')
  assert.equal(await allowing!.load('key', () => 'Ann'), 'Ann')
  assert.equal(await denying!.load('key', () => assert.fail('it was loaded')), null)
  await assert.rejects(
    raising!.load('key', () => 'Ann', { timeout: 0 }),
    ConnectionLostError,
  )
})
