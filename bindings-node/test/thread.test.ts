import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import { MessageChannel } from 'node:worker_threads'

import type { Lock } from 'zkcoord'

import { scenario } from './support.js'

scenario('nothing that belongs to a client can be sent to another thread', async ({ client }) => {
  const own = await client()
  const guard = await own.mutex('/lock').acquire()
  const lock = await own.locks.request('name', (lock: Lock) => lock)
  const counters = [own.counter('/n'), own.stripedCounter('/s'), own.windowCounter('/w')]
  const locks = [
    own.mutex('/m'),
    own.reentrantMutex('/m'),
    own.rwLock('/m'),
    own.multiMutex(['/m']),
    own.semaphore('/s', { permits: 1 }),
  ]
  const limits = [own.rateLimiter('/r', { permits: 1 }), own.missGuard('/g')]
  const turn = await own.once('/job').begin()
  const { port1, port2 } = new MessageChannel()
  for (const object of [
    own,
    own.locks,
    guard,
    lock,
    ...counters,
    ...locks,
    ...limits,
    own.once('/o'),
    own.election('/e'),
    own.group('/group'),
    await own.group('/group').join('a'),
  ]) {
    const explained = { name: 'DataCloneError', message: /an object of zkcoord .* call connect\(\) in the worker/ }
    assert.throws(() => structuredClone(object), explained)
    assert.throws(() => port1.postMessage({ object }), explained)
    assert.doesNotMatch(inspect(object), /thread|Getter/)
    assert.doesNotMatch(JSON.stringify({ object }), /thread/)
    for (const [, value] of Object.entries({ ...object })) assert.notEqual(value, undefined)
    assert.doesNotMatch(inspect(object, { getters: true, showHidden: true, customInspect: false }), /threw/)
  }
  assert.throws(() => structuredClone(turn), { name: 'DataCloneError' })
  port2.close()
  assert.match(inspect(guard), /^Guard \{.*token: \d+n/s)
  await guard.release()
})

scenario('JSON and console.log show which lock an object stands for', async ({ client }) => {
  const own = await client({ auth: ['digest', 'user:secret'], acl: 'open' })
  const mutex = own.mutex('/lock')
  const guard = await mutex.acquire()
  const { node, token } = guard
  const lock = await own.locks.request('name', (lock: Lock) => lock)
  const shown = { own, mutex, guard, lock, both: own.multiMutex(['/a', '/b']), counter: own.counter('/n') }
  assert.deepEqual(JSON.parse(JSON.stringify(shown)), {
    own: { state: 'connected', locks: { path: '/locks' } },
    mutex: { path: '/lock' },
    guard: { node, token: String(token) },
    lock: { name: 'name', mode: 'exclusive', token: String(lock.token) },
    both: { paths: ['/a', '/b'] },
    counter: { path: '/n' },
  })
  // A copy has the token too, which JSON would refuse as a bigint.
  assert.deepEqual(JSON.parse(JSON.stringify({ ...guard, host: 'a' })), { node, token: String(token), host: 'a' })
  assert.equal(inspect(mutex), "Mutex { path: '/lock' }")
  assert.match(inspect(own), /^Client { state: 'connected', locks: LockManager { path: '\/locks' } }$/)
  await guard.release()
})

scenario('JSON has strings for the bigints of results', async ({ client }) => {
  const own = await client({ identity: 'the holder' })
  const [mutex, counter] = [own.mutex('/lock'), own.counter('/n')]
  const guard = await mutex.acquire()
  const { node, token } = guard
  const queue = await mutex.inspect()
  const contender = {
    node,
    identity: 'the holder',
    // As ZooKeeper prints it, also if the number is negative.
    sessionId: `0x${BigInt.asUintN(64, own.sessionId).toString(16)}`,
    role: 'holder',
    mode: 'write',
    library: 'zkcoord',
    waitingSince: queue[0]!.waitingSince.toISOString(),
  }
  const results = {
    queue,
    leader: await own.election('/lock').leader(),
    tokens: guard.tokens,
    numbers: await counter.reserve(100),
    counter: await counter.versioned(),
  }
  assert.deepEqual(JSON.parse(JSON.stringify(results)), {
    queue: [contender],
    leader: contender,
    tokens: [{ node, token: String(token) }],
    numbers: { first: '1', last: '100' },
    counter: { value: '100', version: results.counter.version },
  })
  // Otherwise they are plain objects.
  assert.deepEqual(structuredClone(results.counter), results.counter)
  assert.doesNotMatch(inspect(results), /toJSON/)
  await guard.release()
})
