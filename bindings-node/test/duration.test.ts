// Temporal.Duration in place of milliseconds.

import assert from 'node:assert/strict'

import { AcquireTimeoutError, InvalidArgumentError } from 'zkcoord'

import { blocks } from './page.js'
import { scenario } from './support.js'

const { from } = Temporal.Duration

scenario('a duration counts as its milliseconds', async ({ client }) => {
  const own = await client()
  const periods = [
    [{ weeks: 1, days: 1 }, 8 * 86_400_000],
    [{ hours: 1, minutes: 2, seconds: 3, milliseconds: 4 }, 3_723_004],
    [{ microseconds: 2_000_000, nanoseconds: 1_000_000 }, 2_001],
  ] as const
  for (const [fields, milliseconds] of periods) {
    const decision = await own.rateLimiter(`/limit-${milliseconds}`, { permits: 1, per: from(fields) }).check()
    assert.equal(decision.per, milliseconds)
  }
  await own.windowCounter('/window', { window: from({ minutes: 1 }) }).add()
  assert.equal(await own.windowCounter('/window', { window: 60_000 }).count(), 1n)
  await using guard = await own.mutex('/lock').acquire({ maxHold: from({ hours: 1 }) })
  guard.maxHold(from({ days: 1 }))
  for (const timeout of [from({ milliseconds: 50 }), from({ seconds: 0 })]) {
    await assert.rejects((await client()).mutex('/lock').acquire({ timeout }), AcquireTimeoutError)
  }
})

scenario('durations without a fixed length are refused', async ({ client }) => {
  const own = await client()
  for (const fields of [{ months: 1 }, { years: 1, days: 1 }]) {
    assert.throws(() => own.once('/job', { every: from(fields) }), /every 'P1.*': must have no months or years/)
  }
  assert.throws(() => own.once('/job', { every: from({ days: -1 }) }), InvalidArgumentError)
  assert.throws(() => own.once('/job', { every: { days: 1 } as never }), /milliseconds or a Temporal.Duration/)
  // It has no properties of its own, so it would pass for empty options and wait forever.
  await assert.rejects(own.mutex('/lock').acquire(from({ seconds: 1 }) as never), InvalidArgumentError)
})

scenario('the job of the manual leaves no day out', async ({ client, observer, chroot }) => {
  const recipe = blocks('once').find((block) => block.includes('lastSuccessDue'))!
  const own = await client()
  const days: string[] = []
  let failures = 0
  const compact = (day: Temporal.PlainDate) => {
    if (days.length === 2 && failures++ === 0) throw new Error('the disk is full')
    days.push(day.toString())
  }
  const AsyncFunction = (async () => {}).constructor as FunctionConstructor
  const run = () => new AsyncFunction('client', 'write', recipe)(own, compact)
  await run()
  const today = Temporal.PlainDate.from(days[0]!)
  const before = (count: number) => today.subtract({ days: count })
  const due = before(4).toZonedDateTime({ timeZone: 'UTC', plainTime: '03:00' }).epochMilliseconds
  await observer.set(`${chroot}/jobs/compaction/record`, Buffer.from(`once 1 done ${due} ${due} 0 old`))
  await assert.rejects(run(), /the disk is full/)
  await run()
  assert.deepEqual(days.slice(1), [3, 3, 2, 1, 0].map(before).map(String))
})
