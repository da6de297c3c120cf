// The calls of the guides, in Node: node examples/recipes.mjs

import { connect } from 'zkcoord'

const client = await connect(process.env.ZKCOORD_HOSTS ?? 'localhost:2181', { sessionTimeout: 20_000 })
const timeout = 5_000
const work = async () => {}

// Locks
const mutex = client.mutex('/examples/report')
const guard = await mutex.acquire({ timeout, maxWaiters: 10, maxHold: 60_000 })
console.log(`held by ${(await mutex.inspect())[0].identity}`)
await guard.release()
await client.rwLock('/examples/catalogue').read.run(work, { timeout })
await client.semaphore('/examples/gpus', { permits: 4 }).run(work, { permits: 2, timeout })
await client.multiMutex(['/examples/accounts/12', '/examples/accounts/7']).run(work, { timeout })

// Counters return a bigint, and also accept a number that is a safe integer.
const stock = client.counter('/examples/stock', { min: 0 })
await stock.set(10)
const left = await stock.decrement()
const id = await client.counter('/examples/request-ids').block(1000).take()
const failed = await client
  .windowCounter('/examples/failures', { window: Temporal.Duration.from({ minutes: 1 }) })
  .add()
console.log(`${left} left, request ${id}, ${failed} failed`)
client.stripedCounter('/examples/served').add(1)

// A rate limit
const decision = await client
  .rateLimiter('/examples/requests', { permits: 100, per: Temporal.Duration.from({ seconds: 1 }) })
  .check({ timeout })
console.log(decision.allowed ? 'allowed' : `retry in ${decision.retryAfter} ms`)

// A group
const group = client.group('/examples/workers')
const membership = await group.join('web-1', '10.0.0.7:8080')
for (const member of await group.members()) console.log(`${member.name} is alive`)
await membership.leave({ timeout: 5_000 }) // without a timeout, it would wait out an outage

// A value, whose data is a Buffer. Counters and groups have the same watch().
const primary = client.value('/examples/primary')
await primary.set('db-1')
await primary.compareAndSet((await primary.get()).version, 'db-2')
for await (const stored of primary.watch()) {
  console.log(`primary: ${stored.data}`)
  break
}

// A job. Unlike run(), begin() tells why it was skipped.
const turn = await client.once('/examples/daily', { every: Temporal.Duration.from({ days: 1 }) }).begin()
if (turn.guard) {
  console.log(`report ${turn.guard.token}`)
  await turn.succeed() // otherwise, the next client that asks runs the job again
} else {
  console.log(`${turn.why} by ${turn.by}`)
}

await client.close()
