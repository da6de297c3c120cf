// Which code has seen that the lease has lapsed, and what that means for its lock. The sessions survive.

import assert from 'node:assert/strict'

import { AcquireTimeoutError, asOwner, type Client, type Guard } from 'zkcoord'

import { aborted, proxied, SHORT_SESSION, TIMEOUT } from './support.js'

/** Calls `meanwhile` while the lease is over. The server still hears from the client, and keeps its session. */
async function lapse(client: Client, proxy: { holdReplies(on?: boolean): unknown }, meanwhile: () => unknown) {
  const session = client.sessionId
  const { signal } = await client.mutex('/probe').acquire({ timeout: TIMEOUT })
  await proxy.holdReplies()
  await aborted(signal)
  await meanwhile()
  await proxy.holdReplies(false)
  await client.mutex('/probe').run(() => {}, { timeout: TIMEOUT })
  assert.equal(client.sessionId, session)
}

/** A try deletes the lost nodes that may go, before it looks. */
async function isTaken(client: Client, path: string): Promise<boolean> {
  await using guard = await client.mutex(path).tryAcquire({ timeout: TIMEOUT })
  return guard === null
}

proxied('a function keeps its node until it sees the loss itself', async ({ client, proxy }) => {
  const own = await client(SHORT_SESSION)
  let share = (_: Guard) => {}
  const outside = new Promise<Guard>((resolve) => (share = resolve)).then((guard) => guard.isHeld)
  await own.mutex('/lock').run(async (guard) => {
    const asked = new Promise<void>((resolve) => guard.onRevoke(resolve))
    await lapse(own, proxy, async () => {
      share(guard)
      assert.equal(await outside, false)
      // A timer inherits the function's scope, but may be a health check too.
      assert.equal(await new Promise((resolve) => setTimeout(() => resolve(guard.isHeld))), false)
    })
    assert.equal(await isTaken(own, '/lock'), true)
    assert.equal(await own.requestRevoke(guard.node), true)
    await asked
    assert.equal(guard.isHeld, false)
    assert.equal(await isTaken(own, '/lock'), false)
  })
})

proxied('an owner that has seen a loss waits for guards that it may have passed on', async ({ client, proxy }) => {
  const own = await client(SHORT_SESSION)
  await asOwner(async () => {
    const [a, b] = [await own.mutex('/a').acquire(), await own.mutex('/b').acquire()]
    await lapse(own, proxy, () => assert.equal(a.isHeld, false))
    assert.equal(b.isHeld, true)
    await assert.rejects(own.mutex('/b').acquire({ timeout: 300 }), AcquireTimeoutError)
    b.check()
  })
})

proxied('a function whose callback has seen the loss acquires its lock again', async ({ client, proxy }) => {
  const own = await client(SHORT_SESSION)
  const lock = own.mutex('/lock')
  await lock.run(async (guard) => {
    await lapse(own, proxy, () => new Promise((resolve) => setTimeout(() => resolve(guard.isHeld))))
    assert.equal(await own.mutex('/other').run(() => isTaken(own, '/lock')), true)
    assert((await lock.run(({ token }) => token, { timeout: TIMEOUT })) > guard.token)
  })
})

proxied('so does one under a semaphore, or at a path with a comma', async ({ client, proxy }) => {
  const own = await client(SHORT_SESSION)
  for (const lock of [own.semaphore('/slots', { permits: 1 }), own.multiMutex(['/Doe, Jane', '/Doe, John'])]) {
    await lock.run(async (guard) => {
      await lapse(own, proxy, () => new Promise((resolve) => setTimeout(() => resolve(guard.isHeld))))
      assert((await lock.run(({ token }) => token, { timeout: TIMEOUT })) > guard.token)
    })
  }
})

proxied('a leader leads again until its own function asks', async ({ client, proxy }) => {
  const own = await client(SHORT_SESSION)
  const election = own.election('/leader')
  const askFromTimer = () => new Promise((resolve) => setTimeout(() => resolve(election.isLeader)))
  const answers: unknown[] = []
  await election.run(async () => {
    if (answers.length > 0) return
    await lapse(own, proxy, async () => answers.push(await askFromTimer()))
    answers.push(await askFromTimer(), election.isLeader, await askFromTimer())
  })
  assert.deepEqual(answers, [false, true, false, false])
})

proxied('a leader leads again after a callback has read isHeld, but not after its check', async ({ client, proxy }) => {
  const own = await client(SHORT_SESSION)
  const election = own.election('/leader')
  const fromTimer = (look: () => unknown) => new Promise((resolve) => setTimeout(() => resolve(look())))
  const answers: unknown[] = []
  await election.run(async (guard) => {
    if (answers.length > 0) return
    await lapse(own, proxy, async () => answers.push(await fromTimer(() => guard.isHeld)))
    answers.push(await fromTimer(() => election.isLeader))
    await fromTimer(() => assert.throws(guard.check))
    answers.push(await fromTimer(() => election.isLeader))
  })
  assert.deepEqual(answers, [false, true, false])
})
