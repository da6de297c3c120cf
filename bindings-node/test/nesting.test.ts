// Calls inside the `run` of a reentrant mutex or a write lock, including callbacks that have inherited its async context.

import assert from 'node:assert/strict'
import { AsyncResource } from 'node:async_hooks'
import { setTimeout as sleep } from 'node:timers/promises'

import { AcquireTimeoutError, asOwner, type Client, WouldDeadlockError } from 'zkcoord'

import { scenario, TIMEOUT } from './support.js'

/** Returns a function that runs callbacks in the current context, as a socket that is opened here would. */
function openSocket() {
  const resource = new AsyncResource('socket')
  return <T>(callback: () => T): T => resource.runInAsyncScope(callback)
}

/** Adds 1 to a balance, and loses that if another deposit runs meanwhile. */
class Account {
  balance = 0
  deposit = async () => {
    this.balance = await sleep(10, this.balance + 1)
  }
}

const four = <T>(task: () => Promise<T>) => Promise.all(Array.from({ length: 4 }, task))

const LOCKS = {
  'a reentrant mutex': (client: Client) => client.reentrantMutex('/lock'),
  'a write lock': (client: Client) => client.rwLock('/lock').write,
}

for (const [name, make] of Object.entries(LOCKS)) {
  scenario(`calls inside the run of ${name} share it, and take turns`, async ({ client, children }) => {
    const [lock, account] = [make(await client()), new Account()]
    await lock.run(async ({ token }) => {
      await four(() => lock.run(() => four(() => lock.run(account.deposit))))
      await four(async () => {
        await using guard = await lock.acquire({ timeout: TIMEOUT })
        assert.equal(guard.token, token)
        await account.deposit()
      })
    })
    assert.equal(account.balance, 20)
    assert.deepEqual(await children('/lock'), [])
  })

  scenario(`the run of another lock does not share ${name}, but asOwner does`, async ({ client }) => {
    const own = await client()
    const lock = make(own)
    const isShared = async () => {
      await using _first = await lock.acquire({ timeout: TIMEOUT })
      await using second = await lock.tryAcquire()
      return second !== null
    }
    assert.equal(await own.reentrantMutex('/other').run(isShared), false)
    assert.equal(await lock.run(isShared), false)
    assert.equal(await asOwner(isShared), true)
    assert.equal(await asOwner(() => lock.run(isShared)), true)
  })

  scenario(`the wait for a turn at ${name} obeys its timeout and signal`, async ({ client }) => {
    const lock = make(await client())
    await lock.run(async () => {
      const first = await lock.acquire()
      for (const timeout of [0, 20]) {
        await assert.rejects(lock.acquire({ timeout }), { unreachable: false, message: /inside the same run/ })
      }
      await assert.rejects(lock.acquire({ signal: AbortSignal.timeout(20) }), { name: 'TimeoutError' })
      await first.release()
      await assert.rejects(lock.run(() => Promise.reject(new Error('failed'))))
      await lock.run(() => {}, { timeout: 0 })
    })
  })

  scenario(`calls that outlive the run of ${name} still exclude each other`, async ({ client }) => {
    const [lock, account] = [make(await client()), new Account()]
    const deposits = () => four(() => lock.run(() => lock.run(account.deposit)))
    const [socket, early] = await lock.run(() => [openSocket(), deposits()] as const)
    await Promise.all([early, socket(deposits)])
    await lock.run(async () => {
      const [nested] = await lock.run(() => [deposits()])
      await Promise.all([nested, deposits()])
    })
    assert.equal(account.balance, 16)
  })

  scenario(`the stack of a timeout at ${name} names the caller`, async ({ client }) => {
    const lock = make(await client())
    async function chargeOrder() {
      await lock.acquire({ timeout: 50 })
    }
    await lock.run(async () => {
      await using _turn = await lock.acquire()
      for (const error of [
        await chargeOrder().catch((error) => error),
        await asOwner(chargeOrder).catch((error) => error),
      ]) {
        assert(error instanceof AcquireTimeoutError)
        assert.match(error.stack!, /chargeOrder/)
      }
    })
  })
}

scenario('a writer can downgrade inside its run, and a reader joins its own lock', async ({ client, children }) => {
  const { read, write } = (await client()).rwLock('/lock')
  const reading = await write.run(async () => {
    const [one, two] = [await read.acquire(), await read.acquire({ timeout: TIMEOUT })]
    assert.equal(await write.tryAcquire(), null)
    await one.release()
    return two
  })
  assert.equal(await write.tryAcquire(), null)
  await reading.release()
  await read.run(async ({ node }) => {
    await assert.rejects(write.acquire(), WouldDeadlockError)
    await four(() => read.run((inner) => assert.equal(inner.node, node)))
  })
  assert.deepEqual(await children('/lock'), [])
})
