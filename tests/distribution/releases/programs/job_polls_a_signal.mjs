// A job waits for a worker that polls only the signal of its own mutex, and a close stops that worker early.
// The job must not be recorded as done.

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'

import { connect } from 'zkcoord'

const root = `/job-polls-a-signal-${randomUUID()}`
const jobOf = (client) => client.once(`${root}/job`, { key: 'import' })
const client = await connect(process.env.ZKCOORD_HOSTS, { gracePeriod: 1_500 })

const isWorking = Promise.withResolvers()
const worker = client.mutex(`${root}/rows`).run(async (guard) => {
  isWorking.resolve()
  while (!guard.signal.aborted) await sleep(10)
})
await isWorking.promise

const isRunning = Promise.withResolvers()
const job = jobOf(client).run(() => {
  isRunning.resolve()
  return worker
})
await isRunning.promise
await Promise.all([assert.rejects(job), client.close()])

await using other = await connect(process.env.ZKCOORD_HOSTS)
let hasRunAgain = false
await jobOf(other).run(() => (hasRunAgain = true), { timeout: 20_000 })
assert.ok(hasRunAgain)
