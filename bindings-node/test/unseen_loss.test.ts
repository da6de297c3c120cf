// A release reports a certain loss that nothing else has reported.

import assert from 'node:assert/strict'

import { type AcquireOptions, type Client, LockLostError } from 'zkcoord'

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

scenario('a function that was told of its loss ends as it chooses', async ({ client }) => {
  const own = await client()
  for (const [, run] of blocks(own)) {
    assert.equal(await run(({ signal }) => aborted(signal).then(() => 'told'), { maxHold: 50 }), 'told')
  }
  await own.mutex('/lock').run((guard) => eventually(() => !guard.isHeld, 'the lock is lost'), { maxHold: 50 })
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
    for (const end = Date.now() + TIMEOUT; !guard.isLost; ) assert(Date.now() < end)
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
