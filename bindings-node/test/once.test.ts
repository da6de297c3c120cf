import assert from 'node:assert/strict'

import { InvalidArgumentError, LockLostError, type Once } from 'zkcoord'

import { run } from './process.js'
import { scenario, TIMEOUT } from './support.js'

const HOUR = 3_600_000

scenario('a job runs once per period, and everybody else is told by whom', async ({ client }) => {
  const [mine, other] = [await client({ identity: 'a' }), await client({ identity: 'b' })].map((client) =>
    client.once('/jobs/report', { every: HOUR }),
  ) as [Once, Once]
  const before = Date.now() - 1_000
  assert.equal(await mine.run((guard) => guard.token > 0n && 'written'), 'written')
  for (const job of [mine, other]) {
    assert.equal(await job.run(() => assert.fail()), null)
    await using turn = await job.begin()
    assert.deepEqual([turn.why, turn.by, turn.guard], ['done', 'a', undefined])
    assert(turn.since!.getTime() > before && turn.since!.getTime() < Date.now() + 1_000)
    await assert.rejects(turn.succeed(), { name: 'InvalidArgumentError', message: /not this client's .* done, by a/ })
  }
  await mine.forget()
  assert.equal(await other.run(() => 'again'), 'again')
})

scenario('a job with a schedule tells its status', async ({ client }) => {
  const own = await client({ identity: 'a' })
  const none = { lastSuccess: null, lastFailure: null, duration: null, by: null, nextDue: null }
  const plain = { paused: false, triggered: false, attempts: 0, givenUp: false }
  assert.deepEqual(await own.once('/job').status(), { ...none, ...plain, running: false, overdue: true })
  const job = own.once('/job', { schedule: '0 9 29 2 *', tz: 'Asia/Tokyo' })
  await assert.rejects(job.run(() => assert.fail()))
  assert.equal(await job.run(async () => (await job.status()).running), true)
  const { lastSuccess, lastFailure, duration, nextDue, ...rest } = await job.status()
  assert.deepEqual(rest, { ...plain, by: 'a', running: false, overdue: false })
  assert(lastFailure && lastSuccess && lastFailure <= lastSuccess && duration !== null)
  assert.match(nextDue!.toISOString(), /-02-29T00:00:00/)
})

scenario('a job is given up, paused, triggered and resumed, and knows its time', async ({ client }) => {
  const own = await client({ identity: 'a' })
  const job = own.once('/job', { schedule: '0 0 29 2 *', attempts: 1 })
  const why = async () => (await job.begin({ timeout: TIMEOUT })).why
  await assert.rejects(job.pause(), { name: 'InvalidArgumentError', message: /no job has been run/ })
  assert.throws(() => own.once('/job', { attempts: 0 }), { name: 'InvalidArgumentError', message: /attempts/ })
  await assert.rejects(job.run(() => assert.fail(), { timeout: TIMEOUT }))
  assert.equal(await why(), 'given_up')
  await job.pause()
  assert.equal(await why(), 'paused')
  await job.trigger()
  const { paused, triggered, attempts, givenUp, overdue } = await job.status()
  assert.deepEqual([paused, triggered, attempts, givenUp, overdue], [true, true, 1, true, false])
  const turn = await job.begin({ timeout: TIMEOUT })
  assert.match(turn.due!.toISOString(), /-02-29T00:00:00.000Z/)
  assert.deepEqual(turn.guard!.due, turn.due)
  await turn.succeed()
  await job.resume()
  assert.equal(await why(), 'done')
  assert.equal(await own.once('/plain').run((guard) => guard.due === null, { timeout: TIMEOUT }), true)
})

scenario('a job that the signal of serve() aborts uses no attempt', async ({ client }) => {
  const [replica, options, shutdown] = [await client(), { every: HOUR, attempts: 1 }, new AbortController()]
  const work = () => {
    shutdown.abort()
    shutdown.signal.throwIfAborted()
  }
  await assert.rejects(replica.once('/job', options).serve(work, { signal: shutdown.signal }), { name: 'AbortError' })
  await replica.close()
  assert.equal(await (await client()).once('/job', options).run(() => 'again', { timeout: TIMEOUT }), 'again')
})

scenario('a client stands by for a run that is under way, unless its timeout is 0', async ({ client }) => {
  const [mine, other] = [(await client()).once('/job'), (await client()).once('/job')]
  const failing = await mine.begin()
  assert(failing.guard?.isHeld && failing.why === undefined)
  assert.equal(await other.run(() => assert.fail(), { timeout: 0 }), null)
  assert.equal((await other.begin({ timeout: 0 })).why, 'running')
  const standby = other.run(() => 'taken over')
  await failing[Symbol.asyncDispose]()
  assert.equal(await standby, 'taken over')
  assert.equal((await mine.begin()).why, 'done')
})

scenario('a run that throws is made up for, unless it counts from its start', async ({ client }) => {
  const own = await client()
  const broken = new Error('broken')
  const fail = async () => {
    throw broken
  }
  const job = own.once('/jobs', { key: 'a' })
  await assert.rejects(job.run(fail), (error) => error === broken)
  assert.equal(await job.run(() => 1), 1)
  const started = own.once('/jobs', { key: 'b', on: 'start' })
  await (await started.begin()).withdraw()
  await assert.rejects(started.run(fail), (error) => error === broken)
  assert.equal(await started.run(() => 1), null)
})

scenario('a run whose lock is lost has not succeeded', async ({ client, observer, chroot }) => {
  const job = (await client()).once('/job')
  const run = job.run(async (guard) => {
    await observer.delete(chroot + guard.node)
  })
  await assert.rejects(run, LockLostError)
  const turn = await job.begin()
  await Promise.resolve('the value of a promise').then(turn.succeed as () => Promise<void>)
  await assert.rejects(turn.succeed(), InvalidArgumentError)
  assert.equal((await job.begin()).why, 'done')
})

scenario('an aborted report goes on in the background', async ({ client }) => {
  const own = await client()
  for (const key of ['aborted before', 'aborted during']) {
    const job = own.once('/job', { key })
    const controller = new AbortController()
    if (key === 'aborted before') controller.abort('too late')
    {
      await using turn = await job.begin()
      const report = turn.succeed({ signal: controller.signal })
      controller.abort('too late')
      await assert.rejects(report, (error) => error === 'too late')
    }
    assert.equal((await job.begin({ timeout: TIMEOUT })).why, 'done')
  }
})

scenario('a damaged record gives a value or BAD_DATA', async ({ client, observer, chroot }) => {
  const own = await client()
  for (const [job, record] of Object.entries({ odd: 'once 1 done 70000000000000000 0 0 a\0b', bad: 'once 1 \xff\0' })) {
    await observer.create(`${chroot}/${job}`)
    await observer.create(`${chroot}/${job}/record`, Buffer.from(record, 'latin1'))
  }
  await using turn = await own.once('/odd').begin()
  assert.deepEqual([turn.by, turn.since!.getUTCFullYear()], ['a\0b', 9000])
  await assert.rejects(own.once('/bad').begin(), { name: 'BadDataError', message: /\/bad/ })
})

scenario('serve retries a failure, and ends by a leave, a signal or a close', async ({ client }) => {
  const own = await client()
  const job = own.once('/job', { every: HOUR })
  const errors: unknown[] = []
  await job.serve(() => (errors.length === 0 ? assert.fail() : job.leave()), { onError: (error) => errors.push(error) })
  assert.deepEqual([errors.length, (await job.status()).overdue], [1, false])
  await assert.rejects(
    job.serve(() => {}, { signal: AbortSignal.timeout(20) }),
    { name: 'TimeoutError' },
  )
  await assert.rejects(
    own.once('/job').serve(() => {}),
    InvalidArgumentError,
  )
  await Promise.all([job.serve(() => {}), own.close()])
})

scenario('maxDelay skips an old time', async ({ client }) => {
  const own = await client()
  assert.equal(await own.once('/job', { schedule: '0 9 29 2 *', maxDelay: 1 }).run(() => 'ran'), null)
  assert.throws(() => own.once('/job', { maxDelay: 1 }), { message: /^maxDelay .*needs a schedule/ })
})

scenario('a skipped turn that is never examined warns once for each place', async ({ hosts }) => {
  const code = `
    for (const key of ['a', 'b']) {
      const job = client.once('/job', { key })
      await job.run(() => {})
      await job.run(() => {})
      const ignored = [await job.begin(), await job.begin()]
      const examined = [await job.begin(), await job.begin()]
      console.log(examined[0].guard, { ...examined[1] }.why)
      for (const turn of [...ignored, ...examined]) await turn[Symbol.asyncDispose]()
    }`
  const { output, errors } = await run(hosts, code).ended
  assert.equal(output, 'undefined done\n'.repeat(2))
  assert.equal(errors.match(/ZKCOORD_TURN_IGNORED.*\n +at .*eval/g)?.length, 2, errors)
})

scenario('run rejects for a key that is not done', async ({ client }) => {
  const job = (await client()).once('/job', { key: 'v2', attempts: 1 })
  await assert.rejects(job.run(() => assert.fail()))
  await assert.rejects(job.run(Date.now), {
    name: 'JobNotDoneError',
    code: 'ERR_ZKCOORD_NOT_DONE',
    message: /given up/,
  })
  assert.equal((await job.begin()).why, 'given_up')
})

scenario('a close ends the standby for a recurring job', async ({ client }) => {
  const [own, closing] = [await client(), await client()]
  await own.once('/job', { every: HOUR }).run(async () => {
    const standby = closing.once('/job', { every: HOUR }).run(() => assert.fail())
    while ((await closing.mutex('/job/lock').inspect()).length < 2);
    await closing.counter('/later').get()
    await closing.close()
    assert.equal(await standby, null)
  })
})

scenario('a turn that ends without a report warns', async ({ hosts }) => {
  for (const [end, warnings] of [
    ['', 1],
    ['await client.close()', 1],
    ['await turn[Symbol.asyncDispose]()', 1],
    ['await turn.succeed()', 0],
  ] as const) {
    const { errors } = await run(hosts, `const turn = await client.once('/job').begin(); ${end}`).ended
    assert.equal(errors.split('has ended without a report').length - 1, warnings, `${end}: ${errors}`)
  }
})

scenario('a job whose only option is undefined is not run', async ({ client }) => {
  const own = await client()
  for (const name of ['key', 'schedule', 'every']) {
    const job = own.once(`/${name}`, { [name]: undefined })
    const refusal = { name: 'InvalidArgumentError', message: new RegExp(`^${name} undefined: .* omit the option`) }
    await assert.rejects(job.run(Date.now), refusal)
    await assert.rejects(job.begin(), refusal)
    assert.equal(await own.once(`/${name}`, { tz: undefined }).run(() => 'ran'), 'ran')
    assert((await job.status()).lastSuccess)
    for (const control of ['pause', 'resume', 'trigger', 'forget'] as const) await job[control]()
  }
  assert.equal(await own.once('/job', { key: 'v1', schedule: undefined }).run(() => 'ran'), 'ran')
})
