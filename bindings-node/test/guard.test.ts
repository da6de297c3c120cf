import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'

import { type Guard, LockLostError } from 'zkcoord'

import { aborted, eventually, proxied, SHORT_SESSION, scenario, TIMEOUT, timed } from './support.js'

scenario('a guard has the node, the token and the state of its lock', async ({ client, observer, chroot }) => {
  const guard = await (await client()).mutex('/lock').acquire()
  guard.check()
  assert.equal(guard.isHeld, true)
  assert.equal(guard.signal.aborted, false)
  assert.match(guard.node, /^\/lock\//)
  const stat = await observer.exists(chroot + guard.node)
  assert.equal(guard.token, BigInt(stat?.czxid ?? 0))
  assert.deepEqual(guard.tokens, [{ node: guard.node, token: guard.token }])
})

scenario('a held lock costs no handle of the event loop', async ({ client }) => {
  const own = await client()
  const handles = () => (process.report.getReport() as { libuv: unknown[] }).libuv.length
  await (await own.mutex('/lock').acquire()).release()
  const before = handles()
  const guards = await Promise.all(Array.from({ length: 50 }, (_, n) => own.mutex(`/lock/${n}`).acquire()))
  for (const guard of guards) guard.onRevoke(() => {})
  assert(handles() < before + 10, `${before} handles before, ${handles()} with 50 guards`)
  await Promise.all(guards.map((guard) => guard.release()))
})

scenario('leaseRemaining is in milliseconds', async ({ client }) => {
  const own = await client(SHORT_SESSION)
  assert.equal(own.sessionTimeout, 4_000)
  const guard = await own.mutex('/lock').acquire()
  assert(guard.leaseRemaining > 10 && guard.leaseRemaining <= 2_500, String(guard.leaseRemaining))
  await guard.release()
  assert.equal(guard.leaseRemaining, 0)
})

scenario('release can be called several times, also concurrently', async ({ client, children }) => {
  const mutex = (await client()).mutex('/lock')
  const guard = await mutex.acquire()
  await Promise.all([guard.release(), guard.release()])
  await guard.release({ timeout: TIMEOUT })
  assert.equal(guard.isHeld, false)
  assert.throws(() => guard.check(), LockLostError)
  assert.equal(guard.signal.aborted, false, 'a release is not a loss')
  assert.deepEqual(await children('/lock'), [])
})

scenario('asyncDispose releases the lock', async ({ client }) => {
  const mutex = (await client()).mutex('/lock')
  let kept: Guard
  {
    await using guard = await mutex.acquire()
    kept = guard
    assert(kept.isHeld)
  }
  assert(!kept.isHeld)
  await (await mutex.acquire({ timeout: 0 }))[Symbol.asyncDispose]()
})

scenario('the signal aborts when the node is deleted', async ({ client, observer, chroot }) => {
  const guard = await (await client()).mutex('/lock').acquire()
  await observer.delete(chroot + guard.node)
  const reason = await aborted(guard.signal)
  assert(reason instanceof LockLostError)
  assert.match(reason.message, /deleted/)
  assert.equal(guard.isHeld, false)
  assert.throws(() => guard.check(), LockLostError)
  await guard.release()
})

scenario('the signal aborts at a loss right after the grant', async ({ client, observer, chroot }) => {
  const guard = await (await client()).mutex('/lock').acquire()
  await observer.delete(chroot + guard.node)
  const took = await timed(async () => assert((await aborted(guard.signal)) instanceof LockLostError))
  // Node always listens for a loss, which would otherwise be noticed after a second.
  // A loaded machine blurs that difference, so only `node.sh timed` checks it.
  if (process.env.ZKCOORD_TEST_ALONE) assert(took < 900, `it took ${took} ms`)
})

scenario('a signal that is first read after a loss has aborted, also in a blocked loop', async ({ client }) => {
  const guard = await (await client()).mutex('/lock').acquire()
  guard.maxHold(1)
  for (const end = Date.now() + TIMEOUT; guard.isHeld;) assert(Date.now() < end)
  assert(guard.signal.reason instanceof LockLostError)
})

proxied('the signal aborts before a silent server can grant the lock again', async ({ client, children, proxy }) => {
  const guard = await (await client(SHORT_SESSION)).mutex('/lock').acquire()
  await proxy.stall()
  await eventually(async () => (await children('/lock')).length === 0, 'the server ends the session')
  assert(guard.signal.reason instanceof LockLostError)
  assert.equal(guard.isHeld, false)
  // A lost lock needs no release, so nothing waits for the server.
  await guard.release({ timeout: TIMEOUT })
  await guard.release({ timeout: TIMEOUT })
})

proxied('the end of a block does not wait long for a silent server', async ({ client, proxy, children }) => {
  const own = await client({ sessionTimeout: 10_000 })
  let entered = 0
  let leave = () => {}
  const left = new Promise<void>((resolve) => (leave = resolve))
  const inside = async () => {
    entered++
    await left
  }
  const using = async () => {
    await using _guard = await own.mutex('/locks/using').acquire()
    await inside()
  }
  const blocks = [using(), own.locks.request('request', inside), own.reentrantMutex('/locks/run').run(inside)]
  await eventually(() => entered === blocks.length, 'all blocks hold their locks')
  await proxy.stall()
  leave()
  const ended = Promise.all(blocks).then(() => 'ended')
  assert.equal(await Promise.race([ended, sleep(TIMEOUT, 'still waiting', { ref: false })]), 'ended')
  await proxy.stall(false)
  for (const name of ['using', 'request', 'run']) {
    await eventually(async () => (await children(`/locks/${name}`)).length === 0, `${name} leaves no node behind`)
  }
})

scenario('the loss of one guard does not abort the signal of another', async ({ client, observer, chroot }) => {
  const own = await client()
  const [lost, kept] = [await own.mutex('/a').acquire(), await own.mutex('/b').acquire()]
  await observer.delete(chroot + lost.node)
  await aborted(lost.signal)
  await sleep(50)
  assert.equal(kept.signal.aborted, false)
  kept.check()
})

scenario('closing the client loses its locks, and release still works', async ({ client, children }) => {
  const own = await client()
  const other = await client()
  const guard = await own.mutex('/lock').acquire()
  await own.close()
  assert((await aborted(guard.signal)) instanceof LockLostError)
  await guard.release()
  await (await other.mutex('/lock').acquire({ timeout: TIMEOUT })).release()
  await eventually(async () => (await children('/lock')).length === 0, 'the queue is empty')
})

scenario('a signal that is first read after the loss has aborted, and a copy has it too', async ({ client }) => {
  const mutex = (await client()).mutex('/lock')
  const lost = await mutex.acquire()
  lost.maxHold(1)
  await using next = await mutex.acquire()
  await assert.rejects(lost.release(), LockLostError)
  assert(lost.signal.reason instanceof LockLostError, String(lost.signal.reason))
  assert.equal({ ...next }.signal, next.signal)
  assert.equal(next.signal.aborted, false)
})

scenario('the node of a lost lock stays until the listeners of its signal have returned', async (context) => {
  const rival = `
    const client = await (await import('${import.meta.resolve('zkcoord')}')).connect('${context.hosts}')
    const guard = await client.mutex('/lock').tryAcquire()
    console.log(guard ? 'granted' : 'taken')
    await client.close()`
  // The node stays for 3/8 of the session timeout at most.
  const guard = await (await context.client({ sessionTimeout: 60_000 })).mutex('/lock').acquire()
  let meanwhile = ''
  guard.signal.addEventListener('abort', () => {
    meanwhile = execFileSync(process.execPath, ['--input-type=module', '--eval', rival], { encoding: 'utf8' })
  })
  guard.maxHold(1)
  await aborted(guard.signal)
  assert.equal(meanwhile.trim(), 'taken')
  await eventually(async () => (await context.children('/lock')).length === 0, 'the node is deleted')
})
