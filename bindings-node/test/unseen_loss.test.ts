// A release reports a certain loss that nothing else has reported.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import { type AcquireOptions, type Client, type Guard, LockLostError } from 'zkcoord'

import { endsWith, run } from './process.js'
import { aborted, eventually, proxied, SHORT_SESSION, scenario, TIMEOUT } from './support.js'

type Work = (guard: { signal: AbortSignal }) => unknown
type Run = (fn: Work, options?: AcquireOptions) => Promise<unknown>

/** Returns each way to run code under a lock, with the directory of its nodes. */
function blocks(client: Client): [string, Run][] {
  const locks = {
    '/mutex': client.mutex('/mutex'),
    '/reentrant': client.reentrantMutex('/reentrant'),
    '/read': client.rwLock('/read').read,
    '/write': client.rwLock('/write').write,
    '/b': client.multiMutex(['/a', '/b']),
    '/slots/leases': client.semaphore('/slots', { permits: 1 }),
  }
  const using: Run = async (fn, options) => {
    await using guard = await client.mutex('/using').acquire(options)
    return await fn(guard)
  }
  return [
    ...Object.entries(locks).map(([path, lock]): [string, Run] => [path, (fn, options) => lock.run(fn, options)]),
    ['/locks/web', (fn, options) => client.locks.request('web', options ?? {}, fn as never)],
    ['/using', using],
  ]
}

scenario('every block rejects if maxHold has passed, or its node was deleted', async (context) => {
  const { client, children, observer, chroot } = context
  for (const [path, run] of blocks(await client())) {
    const outlast = () => eventually(async () => (await children(path)).length === 0, 'the node is gone')
    await assert.rejects(run(outlast, { maxHold: 50 }), { name: 'LockLostError', message: /maxHold/ }, path)
    const remove = async () => observer.delete(`${chroot}${path}/${(await children(path))[0]}`)
    await assert.rejects(run(remove), { name: 'LockLostError', message: /deleted/ }, path)
    assert.equal(await run(() => 'held'), 'held')
  }
})

proxied('run rejects if its session has expired', async ({ client, children, proxy }) => {
  const own = await client(SHORT_SESSION)
  const running = own.mutex('/lock').run(async () => {
    await proxy.refuse()
    await eventually(async () => (await children('/lock')).length === 0, 'the server ends the session')
    await proxy.refuse(false)
    await own.counter('/n').get({ timeout: TIMEOUT })
  })
  await assert.rejects(running, LockLostError)
})

proxied('a block that ends while it is cut off for a session timeout rejects', async ({ client, children, proxy }) => {
  const own = await client(SHORT_SESSION)
  const running = own.mutex('/lock').run(async () => {
    await proxy.refuse()
    await eventually(async () => (await children('/lock')).length === 0, 'the server ends the session')
  })
  await assert.rejects(running, { name: 'LockLostError', message: /another client may have held it/ })
})

scenario('a function that has seen its loss ends as it chooses', async ({ client }) => {
  const own = await client()
  for (const [path, run] of blocks(own).filter(([path]) => path !== '/locks/web')) {
    const poll: Work = (guard) => eventually(() => !(guard as Guard).isHeld, 'the lock is lost').then(() => 'seen')
    assert.equal(await run(poll, { maxHold: 50 }), 'seen', path)
  }
  const looks = [(guard: Guard) => assert(!guard.isHeld), (guard: Guard) => assert.throws(guard.check)]
  for (const look of looks) {
    await own.mutex('/lock').run((guard) => aborted(guard.signal).then(() => look(guard)), { maxHold: 50 })
  }
})

scenario('run rejects if only the signal has reported the loss', async ({ client, children }) => {
  for (const [path, run] of blocks(await client()).filter(([path]) => path !== '/using')) {
    const isGone = () => eventually(async () => (await children(path)).length === 0, 'the node is gone')
    const works: Work[] = [
      ({ signal }) => sleep(1, undefined, { signal }).then(isGone),
      ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve)),
      (guard) => isGone().then(() => guard.signal),
      // As `fetch` does.
      ({ signal }) => eventually(() => signal.aborted, 'the signal aborts'),
    ]
    for (const work of works) await assert.rejects(run(work, { maxHold: 500 }), LockLostError, path)
  }
})

proxied('run rejects if its signal has reported only a lapse, and the session has expired', async (context) => {
  const own = await context.client(SHORT_SESSION)
  const running = own.mutex('/lock').run(async ({ signal }) => {
    await sleep(1, undefined, { signal })
    await context.proxy.refuse()
    await eventually(async () => (await context.children('/lock')).length === 0, 'the server ends the session')
    await context.proxy.refuse(false)
    await own.counter('/n').get({ timeout: TIMEOUT })
  })
  await assert.rejects(running, LockLostError)
})

scenario("a loss does not hide the function's error", async ({ client, children }) => {
  const error = new Error('its own')
  for (const [path, run] of blocks(await client())) {
    const fail = async () => {
      await eventually(async () => (await children(path)).length === 0, 'the node is gone')
      throw error
    }
    const thrown = await run(fail, { maxHold: 50 }).catch((thrown) => thrown)
    assert.equal(path === '/using' ? thrown.suppressed : thrown, error)
  }
})

scenario('only the first release rejects', async ({ client, observer, chroot }) => {
  const mutex = (await client()).mutex('/lock')
  await mutex.run(async (guard) => {
    await observer.delete(chroot + guard.node)
    await assert.rejects(guard.release(), LockLostError)
    await guard.release()
  })
})

scenario('a signal aborts by the release if a blocked loop has kept it from that', async ({ client }) => {
  const signal = await (await client()).mutex('/lock').run((guard) => {
    const { signal } = guard
    guard.maxHold(1)
    for (const end = Date.now() + TIMEOUT; guard.isHeld;) assert(Date.now() < end)
    return signal
  })
  assert(signal.reason instanceof LockLostError)
})

scenario('a release that nothing awaits warns of the loss, and the process goes on', async ({ hosts }) => {
  const { ended } = run(
    hosts,
    `
    import { EventEmitter, once } from 'node:events'
    async function lose() {
      const guard = await mutex.acquire({ maxHold: 1 })
      await mutex.run(() => {})
      return guard
    }
    process.on('warning', ({ code }) => console.log(code))
    try {
      await (await lose()).release()
    } catch (error) {
      console.log(error.code)
    }
    new EventEmitter().on('close', (await lose()).release).emit('close')
    await once(process, 'warning')
    await mutex.run(() => console.log('goes on'))`,
    '--no-warnings',
  )
  const output = 'ERR_ZKCOORD_LOCK_LOST\nZKCOORD_LOSS_IGNORED\ngoes on\n'
  assert.deepEqual(await ended, endsWith(output))
})
