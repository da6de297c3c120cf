// The end of the owner that `run` began, as seen by callbacks that have inherited its async context.

import assert from 'node:assert/strict'
import { AsyncResource } from 'node:async_hooks'
import { EventEmitter, once } from 'node:events'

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

  scenario(`a guard of ${name} keeps the owner until it is released`, async ({ client }) => {
    const { setup, lock } = locks(await client())
    for (const acquire of [() => lock.acquire(), () => lock.tryAcquire()]) {
      const [socket, guard] = await setup.run(async () => [openSocket(), await setup.run(acquire)] as const)
      assert.equal(await sharesOwner(socket, lock), true)
      await guard!.release()
      assert.equal(await sharesOwner(socket, lock), false)
    }
  })

  scenario(`a call that waits for ${name} keeps the owner until it fails`, async ({ client }) => {
    const { setup, lock } = locks(await client())
    await using _rival = await lock.acquire()
    const abort = new AbortController()
    const [socket, waiting] = await setup.run(async () => {
      assert.equal(await lock.tryAcquire(), null)
      await assert.rejects(lock.run(openSocket, { timeout: 0 }), AcquireTimeoutError)
      return [openSocket(), lock.acquire({ signal: abort.signal })] as const
    })
    assert.equal(await sharesOwner(socket, setup), true)
    abort.abort()
    await assert.rejects(waiting, { name: 'AbortError' })
    assert.equal(await sharesOwner(socket, setup), false)
  })

  scenario(`a task that outlives its run acquires ${name} again`, async ({ client }) => {
    const { setup, lock } = locks(await client())
    const failed = new EventEmitter()
    const work = async () => {
      const ended = once(failed, 'end')
      await using _outer = await lock.acquire()
      await ended
      await using inner = await lock.tryAcquire()
      return inner !== null
    }
    let task: Promise<boolean> | undefined
    const failing = setup.run(() => {
      task = work()
      return Promise.all([task, Promise.reject(new Error('failed'))])
    })
    await assert.rejects(failing)
    failed.emit('end')
    assert.equal(await task, true)
  })

  scenario(`a guard of ${name} that a helper returns after run has ended keeps the owner`, async ({ client }) => {
    const { setup, lock } = locks(await client())
    const work = async () => {
      await using _outer = await lock.run(() => lock.acquire())
      await using inner = await lock.tryAcquire()
      return inner !== null
    }
    const [task] = await setup.run(() => [work()])
    assert.equal(await task, true)
  })

  scenario(`a guard of ${name} inside a handler's run does not pass the owner on`, async ({ client }) => {
    const { setup, lock } = locks(await client())
    const rival = await lock.acquire()
    const [handled] = await setup.run(() => {
      const socket = openSocket()
      const handle = async () => {
        await using _nested = await lock.acquire({ timeout: TIMEOUT })
        assert.equal(await socket(() => lock.tryAcquire()), null)
      }
      return [socket(() => lock.run(handle))]
    })
    await Promise.all([rival.release(), handled])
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

scenario('the guard of a plain mutex keeps no owner', async ({ client }) => {
  const own = await client()
  const lock = own.reentrantMutex('/lock')
  const [socket, guard] = await lock.run(async () => [openSocket(), await own.mutex('/plain').acquire()] as const)
  assert.equal(await sharesOwner(socket, lock), false)
  await guard.release()
})
