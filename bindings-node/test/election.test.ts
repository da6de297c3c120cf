import assert from 'node:assert/strict'
import { setTimeout } from 'node:timers/promises'

import { asOwner, type Guard, WouldDeadlockError } from 'zkcoord'

import { aborted, eventually, scenario } from './support.js'

scenario('candidates lead one after the other, and run ends as its function does', async ({ client }) => {
  const elections = [await client({ identity: 'a' }), await client({ identity: 'b' })].map((client) =>
    client.election('/leader'),
  )
  const [first, second] = elections as [(typeof elections)[0], (typeof elections)[0]]
  assert.deepEqual([first.isLeader, await first.leader()], [false, null])
  let end = () => {}
  const work = new Promise<void>((resolve) => (end = resolve))
  const led = first.run(async (guard) => {
    await work
    return guard.token
  })
  await eventually(() => first.isLeader, 'the first candidate leads')
  const broken = new Error('broken')
  const failed = second.run(async () => {
    assert(second.isLeader && !first.isLeader)
    throw broken
  })
  const rejected = assert.rejects(failed, (error) => error === broken)
  assert.deepEqual([(await second.leader())?.identity, second.isLeader], ['a', false])
  end()
  assert((await led)! > 0n)
  await rejected
  assert.equal(await first.leader(), null)
})

scenario('a leader that is lost is elected again, until it resigns', async ({ client, observer, chroot }) => {
  const election = (await client()).election('/leader')
  const terms: Guard[] = []
  const led = election.run(async (guard) => {
    terms.push(guard)
    // The second one throws the reason of the loss, the others return.
    const loss = await aborted(guard.signal)
    if (terms.length === 2) throw loss
  })
  for (const term of [1, 2]) {
    await eventually(() => terms.length === term, `term ${term}`)
    await observer.delete(chroot + terms.at(-1)!.node)
  }
  await eventually(() => terms.length === 3, 'term 3')
  assert(terms[0]!.token < terms[1]!.token && terms[1]!.token < terms[2]!.token)
  assert(election.resign() && !election.resign())
  assert.equal(await led, null)
  assert.match(String(terms[2]!.signal.reason), /resigned/)
})

scenario('after resign the next function begins when the last one has ended', async ({ client, children }) => {
  const [first, second] = [(await client()).election('/leader'), (await client()).election('/leader')]
  const events: string[] = []
  const leading = first.run(async (guard) => {
    await aborted(guard.signal)
    await setTimeout(500)
    events.push('ended')
  })
  await eventually(() => first.isLeader, 'there is a leader')
  const following = second.run(() => events.push('began'))
  await eventually(async () => (await children('/leader')).length === 2, 'a candidate waits')
  first.resign()
  await Promise.all([leading, following])
  assert.deepEqual(events, ['ended', 'began'])
})

scenario('a leader that is a known owner does not wait for itself', async ({ client }) => {
  const election = (await client()).election('/leader')
  const lead = () =>
    assert.rejects(
      election.run(() => assert.fail('called')),
      WouldDeadlockError,
    )
  await asOwner(() => election.run(lead))
})

scenario('resign and an aborted signal end a candidacy, while it waits and while it leads', async (context) => {
  const { client, children } = context
  const [leader, other] = [(await client()).election('/leader'), (await client()).election('/leader')]
  const controller = new AbortController()
  const leading = leader.run((guard) => aborted(guard.signal), { signal: controller.signal })
  await eventually(() => leader.isLeader, 'there is a leader')
  const waiting = other.run(() => assert.fail())
  const withdrawal = new AbortController()
  const cancelled = other.run(() => assert.fail(), { signal: withdrawal.signal })
  await eventually(async () => (await children('/leader')).length === 3, 'two candidates wait')
  withdrawal.abort()
  await assert.rejects(cancelled, { name: 'AbortError' })
  assert.equal(other.resign(), false)
  assert.equal(await waiting, null)
  controller.abort('enough')
  await assert.rejects(leading, (error) => error === 'enough')
  await eventually(async () => (await children('/leader')).length === 0, 'nobody is left')
  await assert.rejects(
    leader.run(() => assert.fail(), { signal: controller.signal }),
    (error) => error === 'enough',
  )
})

scenario('a candidate that resigns at the moment of its election does not lead', async ({ client }) => {
  const own = await client()
  const election = own.election('/leader')
  const clock = new Int32Array(new SharedArrayBuffer(4))
  // `run` takes a few steps from the outcome of the election to the call of its function. The resignation comes at each of them.
  for (let steps = 0; steps < 10; steps++) {
    let hasResigned = false
    const counted = own.counter('/count').get()
    const resigned = counted.then(async () => {
      for (let step = 0; step < steps; step++) await null
      election.resign()
      hasResigned = true
    })
    const led = election.run(() => hasResigned)
    // Both outcomes arrive while this thread is blocked, and are taken together.
    Atomics.wait(clock, 0, 0, 100)
    await resigned
    assert.notEqual(await led, true, `${steps} steps`)
  }
})

scenario('each leader is reported, and the lack of one', async ({ client }) => {
  const [own, observer] = [await client({ identity: 'a' }), await client()]
  const seen: (string | undefined)[] = []
  const unsubscribe = observer.election('/leader').onChange((leader) => seen.push(leader?.identity))
  const leaders = observer.election('/leader')[Symbol.asyncIterator]()
  const expected = [undefined, 'a', undefined, 'a', undefined]
  for (const [round, identity] of expected.entries()) {
    if (identity) {
      const reported = async () => {
        assert.equal((await leaders.next()).value?.identity, identity)
        await eventually(() => seen.length === round + 1, 'the listener is called')
      }
      await own.election('/leader').run(reported)
    } else {
      assert.equal((await leaders.next()).value, null)
      await eventually(() => seen.length === round + 1, 'the listener is called')
    }
  }
  assert.deepEqual(seen, expected)
  unsubscribe()
  await leaders.return()
})
