// Prints how many functions of the package each operation calls. See README.md.

import { Session } from 'node:inspector/promises'

// Some repetitions renew a lease, fetch permits or end a time slice, so the cheapest counts.
const REPETITIONS = 30

// Start before the import, because V8 counts only the functions that it compiles from now on.
const profiler = new Session()
profiler.connect()
await profiler.post('Profiler.enable')
await profiler.post('Profiler.startPreciseCoverage', { callCount: true })
const { connect } = await import('zkcoord')

/** Returns the number of calls since the last time. */
async function takeCalls() {
  const { result } = await profiler.post('Profiler.takePreciseCoverage')
  const functions = result.filter(({ url }) => url.includes('/bindings-node/dist/')).flatMap((file) => file.functions)
  return functions.reduce((sum, { ranges }) => sum + ranges[0].count, 0)
}

await using client = await connect(process.env.ZKCOORD_HOSTS)
const [mutex, counter] = [client.mutex('/node/lock', { linger: 60_000 }), client.counter('/node/add')]
const limiter = client.rateLimiter('/node/grant', { permits: 1_000_000, per: 1_000 })
const operations = { lock: () => mutex.run(() => {}), add: () => counter.increment(), grant: () => limiter.check() }
for (const [name, operation] of Object.entries(operations)) {
  const counts = []
  for (let repetition = 0; repetition < REPETITIONS; repetition++) {
    await operation()
    counts.push(await takeCalls())
  }
  console.log('node', name, Math.min(...counts))
}
