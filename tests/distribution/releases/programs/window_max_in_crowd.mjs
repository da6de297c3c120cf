// Twelve clients count failed logins in one window counter with a maximum. Exactly that many adds must succeed, each with its own count,
// and a reset must make room again.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { CounterOverflowError, connect } from 'zkcoord'

const max = 300
const path = `/failures-${randomUUID()}`
const clients = await Promise.all(Array.from({ length: 12 }, () => connect(process.env.ZKCOORD_HOSTS)))
const counters = clients.map((client) => client.windowCounter(path, { window: 3_600_000, max }))

async function addUntilFull(counter) {
  const counts = []
  try {
    for (;;) counts.push(Number(await counter.add()))
  } catch (error) {
    if (!(error instanceof CounterOverflowError)) throw error
    return counts
  }
}

const expected = Array.from({ length: max }, (_, index) => index + 1)
for (const resetter of counters.slice(0, 2)) {
  const counts = (await Promise.all(counters.map(addUntilFull))).flat().sort((a, b) => a - b)
  assert.deepEqual(counts, expected)
  await resetter.reset()
}
await Promise.all(clients.map((client) => client.close()))
