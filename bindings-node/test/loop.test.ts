// Which objects and calls keep a process alive. Each test runs its own process. See exit.test.ts for the end of a process.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import { endsWith, run } from './process.js'
import { eventually, REFUSING, scenario, TIMEOUT } from './support.js'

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

scenario('a guard that is garbage collected releases its lock, with a warning', async ({ hosts, client }) => {
  const { ended } = run(
    hosts,
    `
    import { setTimeout as sleep } from 'node:timers/promises'
    let warning
    process.on('warning', (emitted) => (warning = emitted))
    await (async () => {
      const guard = await mutex.acquire()
      guard.onRevoke(() => guard.release())
      guard.signal.addEventListener('abort', () => guard.release())
    })()
    while (!warning) {
      await sleep(10)
      gc()
    }
    console.log(warning.name, warning.code, warning.message.includes('/lock/'))
    await (await mutex.acquire({ timeout: ${TIMEOUT} })).release()
    console.log('free')`,
    '--expose-gc',
    '--no-warnings',
  )
  assert.deepEqual(await ended, endsWith('ZkcoordWarning ZKCOORD_GUARD_FORGOTTEN true\nfree\n'))
  await (await (await client()).mutex('/lock').acquire({ timeout: 0 })).release()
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

scenario('a listener of onRevoke is not collected before its guard', async ({ hosts, client }) => {
  const { ended, output } = run(
    hosts,
    `
    import { setTimeout as sleep } from 'node:timers/promises'
    const guard = await mutex.acquire()
    guard.onRevoke(() => guard.release().then(() => console.log('released')))
    for (let n = 0; n < 5; n++) {
      await sleep(10)
      gc()
    }
    console.log(guard.node)
    while (guard.isHeld) await sleep(10)`,
    '--expose-gc',
  )
  await eventually(() => output() !== '', 'the child has run its garbage collections')
  const node = output().trim()
  assert(await (await client()).requestRevoke(node))
  assert.deepEqual(await ended, endsWith(`${node}\nreleased\n`))
})

scenario('a released or lost guard is garbage collected without a warning', async ({ hosts }) => {
  const { ended } = run(
    hosts,
    `
    import { setTimeout as sleep } from 'node:timers/promises'
    await (async () => (await mutex.acquire()).release())()
    await (async () => {
      const { signal } = await mutex.acquire()
      await client.close()
      // Another thread reports the loss.
      while (!signal.aborted) await sleep(10)
    })()
    for (let n = 0; n < 5; n++) {
      await sleep(10)
      gc()
    }
    console.log('done')`,
    '--expose-gc',
  )
  assert.deepEqual(await ended, endsWith('done\n'))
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
