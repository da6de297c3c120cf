// Twelve hosts call a recurring job without a timeout, and a thirteenth while it runs, with a timeout of 0. The job must run once, and
// every call must return.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { connect } from 'zkcoord'

const path = `/report-${randomUUID()}`
const clients = await Promise.all(Array.from({ length: 13 }, () => connect(process.env.ZKCOORD_HOSTS)))
const [handler, ...fleet] = clients.map((client) => client.once(path, { every: 3_600_000 }))

let runs = 0
const results = await Promise.all(
  fleet.map((job) =>
    job.run(async () => {
      runs += 1
      await handler.run(() => (runs += 1), { timeout: 0 })
      return 'written'
    }),
  ),
)
assert.equal(runs, 1)
assert.deepEqual(results.filter(Boolean), ['written'])
assert.equal((await handler.status()).overdue, false)
await Promise.all(clients.map((client) => client.close()))
