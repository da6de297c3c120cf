// Which objects and calls keep a process alive. Each test runs its own process. See exit.test.ts for the end of a process.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import { endsWith, run } from './process.js'
import { eventually, proxied, REFUSING, SHORT_SESSION, scenario, TIMEOUT } from './support.js'

scenario('an idle client and a held guard do not keep a process alive', async ({ hosts }) => {
  const { ended } = run(
    hosts,
    `
    client.onState(() => {})
    const guard = await mutex.acquire()
    guard.signal.addEventListener('abort', () => {})
    guard.onRevoke(() => {})
    const permit = await client.semaphore('/limit', { permits: 1 }).acquire()
    const both = await client.multiMutex(['/a', '/b']).acquire()
    const reading = await client.rwLock('/rw').read.acquire()
    const watch = client.counter('/counter').watch()
    await watch.next()
    client.stripedCounter('/striped', { flushInterval: 3_600_000 }).add()
    console.log('held')`,
  )
  assert.deepEqual(await ended, endsWith('held\n'))
})

scenario('a pending call keeps a process alive', async ({ hosts, client, children }) => {
  const guard = await (await client()).mutex('/lock').acquire()
  const { child, ended } = run(hosts, `mutex.acquire().then((guard) => console.log(guard.isHeld))`)
  await eventually(async () => (await children('/lock')).length === 2, 'the child waits')
  await sleep(300)
  assert.equal(child.exitCode, null)
  await guard.release()
  assert.deepEqual(await ended, endsWith('true\n'))
})

scenario('a loop over a watch keeps a process alive until the loop ends', async ({ hosts, client }) => {
  const { child, ended, output } = run(
    hosts,
    `
    for await (const value of client.counter('/counter').watch()) {
      console.log(value)
      if (value === 1n) break
    }`,
  )
  await eventually(() => output() === '0n\n', 'the child watches')
  await sleep(300)
  assert.equal(child.exitCode, null)
  await (await client()).counter('/counter').increment()
  assert.deepEqual(await ended, endsWith('0n\n1n\n'))
})

scenario('connecting keeps a process alive', async ({ hosts }) => {
  const { ended } = run(
    hosts,
    `
    connect('${REFUSING}', { connectTimeout: 500 }).catch((error) => console.log(error.code))`,
  )
  assert.deepEqual(await ended, endsWith('ERR_ZKCOORD_CONNECTION_LOST\n'))
})

scenario('a dropped guard keeps its lock, its listeners and its client', async ({ hosts, client, children }) => {
  const { ended, output } = run(
    hosts,
    `
    import { setTimeout as sleep } from 'node:timers/promises'
    let isAsked = false
    const node = await (async () => {
      const dropped = await connect(hosts)
      await dropped.semaphore('/slots', { permits: 1 }).acquire()
      await dropped.once('/job').begin()
      const guard = await dropped.mutex('/lock').acquire()
      guard.onRevoke(() => (isAsked = true))
      return guard.node
    })()
    for (let n = 0; n < 10; n++) {
      await sleep(10)
      gc()
    }
    console.log(node)
    while (!isAsked) await sleep(10)`,
    '--expose-gc',
  )
  await eventually(() => output() !== '', 'the child has run its garbage collections')
  const [other, node] = [await client(), output().trim()]
  assert.equal(await other.mutex('/lock').tryAcquire({ timeout: TIMEOUT }), null)
  assert.equal((await children('/slots/leases')).length, 1)
  assert.equal((await other.once('/job').status()).running, true)
  assert(await other.requestRevoke(node))
  const { errors, ...end } = await ended
  assert.deepEqual(end, { code: 0, signal: null, output: `${node}\n` })
  const dropped = /^\(node:\d+\) \[ZKCOORD_GUARD_DROPPED\] .* lock \/(slots|job)\/.*\n(\(Use .*\n)?/gm
  assert.match(errors.replace(dropped, ''), /^zkcoord: lock \/job\/lock: a job's turn has ended without a report.*\n$/)
  await other.mutex('/lock').run(() => {}, { timeout: TIMEOUT })
})

proxied('a dropped guard keeps its node after a lapse', async ({ hosts, proxy }) => {
  const { ended, output } = run(
    hosts,
    `
    import { setTimeout as sleep } from 'node:timers/promises'
    const brief = await connect(hosts, ${JSON.stringify(SHORT_SESSION)})
    let isLost = false
    await (async () => (await brief.mutex('/lock').acquire()).signal.addEventListener('abort', () => (isLost = true)))()
    console.log('held')
    while (!isLost) await sleep(10)
    console.log('lost')
    for (let n = 0; n < 10; n++) {
      await brief.counter('/n').get()
      gc()
    }
    console.log(await brief.mutex('/lock').tryAcquire({ timeout: ${TIMEOUT} }))`,
    '--expose-gc',
  )
  await eventually(() => output() === 'held\n', 'the child holds the lock')
  await proxy.holdReplies()
  await eventually(() => output() === 'held\nlost\n', 'the lease has ended')
  await proxy.holdReplies(false)
  assert.equal((await ended).output, 'held\nlost\nnull\n')
})

scenario('a guard of which only the signal is kept holds its lock', async ({ hosts, observer, chroot }) => {
  const { ended, output } = run(
    hosts,
    `
    import { setTimeout as sleep } from 'node:timers/promises'
    const { node, signal } = await mutex.acquire()
    for (let n = 0; n < 5; n++) {
      await sleep(10)
      gc()
    }
    console.log(node)
    while (!signal.aborted) await sleep(10)
    console.log(signal.reason.code)`,
    '--expose-gc',
  )
  await eventually(() => output() !== '', 'the child has run its garbage collections')
  const node = output().trim()
  await observer.delete(chroot + node)
  assert.deepEqual(await ended, endsWith(`${node}\nERR_ZKCOORD_LOCK_LOST\n`))
})

scenario('a client that is garbage collected keeps no lock', async ({ hosts }) => {
  const { ended } = run(
    hosts,
    `
    import { setTimeout as sleep } from 'node:timers/promises'
    await (async () => {
      const forgotten = await connect(hosts)
      const mutex = forgotten.mutex('/idle', { linger: 3_600_000 })
      await (await mutex.acquire()).release()
      console.log((await mutex.inspect()).length)
    })()
    const observed = client.mutex('/idle')
    for (let n = 0; n < 500 && (await observed.inspect()).length > 0; n++) {
      await sleep(10)
      gc()
    }
    console.log((await observed.inspect()).length)`,
    '--expose-gc',
    '--no-warnings',
  )
  assert.deepEqual(await ended, endsWith('1\n0\n'))
})

scenario('a guard that is released, or whose node has gone, is garbage collected', async ({ hosts }) => {
  const { ended } = run(
    hosts,
    `
    import { setTimeout as sleep } from 'node:timers/promises'
    const ways = {
      release: (guard) => guard.release(),
      maxHold: (guard) => guard.maxHold(1),
      close: () => client.close(),
    }
    const kept = new Set(Object.keys(ways))
    globalThis.collected = new FinalizationRegistry((way) => kept.delete(way))
    await (async () => {
      for (const [way, end] of Object.entries(ways)) {
        const guard = await mutex.acquire()
        guard.signal.addEventListener('abort', () => guard.token)
        collected.register(guard, way)
        await end(guard)
      }
    })()
    for (let n = 0; n < 500 && kept.size > 0; n++) {
      await sleep(10)
      gc()
    }
    console.log([...kept])`,
    '--expose-gc',
  )
  assert.deepEqual(await ended, endsWith('[]\n'))
})

scenario('a pending call survives a garbage collection', async ({ hosts, client, children }) => {
  const guard = await (await client()).mutex('/lock').acquire()
  const { ended, output } = run(
    hosts,
    `
    import { setTimeout as sleep } from 'node:timers/promises'
    const waiting = mutex.acquire().then(() => console.log('got it'), (error) => console.log(error.code))
    while ((await mutex.inspect()).length < 2) await sleep(10)
    for (let n = 0; n < 5; n++) {
      await sleep(10)
      gc()
    }
    console.log('waiting')
    await waiting`,
    '--expose-gc',
  )
  await eventually(() => output() === 'waiting\n', 'the child has run its garbage collections')
  assert.equal((await children('/lock')).length, 2)
  await guard.release()
  assert.deepEqual(await ended, endsWith('waiting\ngot it\n'))
})

scenario('a callback of client.locks that never ends keeps its lock', async ({ hosts, client, children }) => {
  const guard = await (await client()).mutex('/lock').acquire()
  const { ended, output } = run(
    hosts,
    `
    import { setTimeout as sleep } from 'node:timers/promises'
    let leads = false
    client.locks.request('leader', () => new Promise(() => (leads = true)))
    while (!leads) await sleep(10)
    for (let n = 0; n < 5; n++) {
      await sleep(10)
      gc()
    }
    console.log('leads')
    await mutex.acquire()`,
    '--expose-gc',
  )
  await eventually(() => output() === 'leads\n', 'the child has run its garbage collections')
  assert.equal((await children('/locks/leader')).length, 1)
  await guard.release()
  assert.deepEqual(await ended, endsWith('leads\n'))
})
