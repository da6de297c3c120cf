// The end of the owner that `run` began, as seen by callbacks that have inherited its async context.

import assert from 'node:assert/strict'
import { AsyncResource } from 'node:async_hooks'

import { AcquireTimeoutError, asOwner, type Client, type Mutex, type ReentrantMutex } from 'zkcoord'

import { scenario, TIMEOUT } from './support.js'

/** Returns a function that runs callbacks in the current context, as a socket that is opened here would. */
function openSocket() {
  const resource = new AsyncResource('socket')
  return <T>(callback: () => T): T => resource.runInAsyncScope(callback)
}

/** Returns whether two callbacks of the socket can hold the lock together. */
async function sharesOwner(socket: ReturnType<typeof openSocket>, lock: Mutex | ReentrantMutex): Promise<boolean> {
  await using _first = await socket(() => lock.acquire({ timeout: TIMEOUT }))
  await using second = await socket(() => lock.tryAcquire())
  return second !== null
}

const LOCKS = {
  'a reentrant mutex': (client: Client) => client.reentrantMutex('/lock'),
  'a write lock': (client: Client) => client.rwLock('/lock').write,
}

for (const [name, make] of Object.entries(LOCKS)) {
  const locks = (client: Client) => ({ setup: client.reentrantMutex('/setup'), lock: make(client) })

  scenario(`callbacks exclude each other at ${name} once run has returned or thrown`, async ({ client }) => {
    const { setup, lock } = locks(await client())
    assert.equal(await setup.run(async () => sharesOwner(await setup.run(openSocket), lock)), true)
    assert.equal(await sharesOwner(await setup.run(() => setup.run(openSocket)), lock), false)
    const thrown = await setup.run(() => Promise.reject(openSocket())).catch((socket) => socket)
    assert.equal(await sharesOwner(thrown, lock), false)
    assert.equal(await sharesOwner(await asOwner(() => setup.run(openSocket)), lock), true)
  })

  scenario(`a guard of ${name} or a waiting call does not keep the owner`, async ({ client }) => {
    const { setup, lock } = locks(await client())
    const [socket, guard] = await setup.run(async () => [openSocket(), await lock.acquire()] as const)
    assert.equal(await socket(() => lock.tryAcquire()), null)
    const [other, waiting] = await setup.run(() => [openSocket(), lock.acquire()] as const)
    assert.equal(await sharesOwner(other, setup), false)
    await guard.release()
    await (await waiting).release()
  })

  scenario(`a handler that began inside run can nest ${name}, and excludes later handlers`, async ({ client }) => {
    const { setup, lock } = locks(await client())
    const rival = await lock.acquire()
    const [handled] = await setup.run(() => {
      const socket = openSocket()
      const handle = async () => {
        await lock.run(() => {}, { timeout: TIMEOUT })
        assert.equal(await socket(() => lock.tryAcquire()), null)
      }
      return [socket(() => lock.run(handle))]
    })
    await Promise.all([rival.release(), handled])
  })

  scenario(`the stack of a timeout at ${name} names the caller`, async ({ client }) => {
    const { lock } = locks(await client())
    await using _rival = await lock.acquire()
    async function chargeOrder() {
      await lock.acquire({ timeout: 50 })
    }
    const error = await asOwner(chargeOrder).catch((error) => error)
    assert(error instanceof AcquireTimeoutError)
    assert.match(error.stack!, /chargeOrder/)
  })

  scenario(`a later callback can nest runs of ${name}, and excludes the others`, async ({ client }) => {
    const { setup, lock } = locks(await client())
    const socket = await setup.run(openSocket)
    const handle = async () => {
      await lock.run(() => {}, { timeout: TIMEOUT })
      assert.equal(await socket(() => lock.tryAcquire()), null)
    }
    await socket(() => lock.run(handle))
  })
}
