// zkcoord for Node as a contestant.

import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'zkcoord'
import { serve } from './contestant.mjs'

const client = await connect(process.argv[2])

const timeout = 60_000
const day = 86_400_000

/** Checks a limit until the decision is the one that counts. */
async function check(key, permits, per, expected) {
  while ((await client.rateLimiter(key, { permits, per }).check({ timeout })).allowed !== expected);
}

/** Returns an operation that gets one permit of a limiter, with a pause before each call. */
function permitWithPauses(verb, path) {
  const [, method, permits, pause] = verb.split('-')
  const limiter = client.rateLimiter(path, { permits: Number(permits), per: 1_000 })
  return async () => {
    for (;;) {
      await sleep((pause / 1_000) * (0.5 + Math.random()))
      if (method === 'acquire') return limiter.acquire()
      if ((await limiter.check()).allowed) return
    }
  }
}

const serviceCalls = {
  'service-lock': async (key) => (await client.mutex(key).acquire({ timeout })).release({ timeout }),
  'service-add': (key) => client.counter(key).add(1, { timeout }),
  'service-check': (key) => check(key, 100_000, day, true),
  'service-refuse': (key) => check(key, 1, day, false),
}

await serve((verb, path, number) => {
  if (verb === 'service-local') return () => check(path, 1_000_000, 1_000, true)
  if (verb in serviceCalls) return serviceCalls[verb].bind(null, `${path}/${number}`)
  if (verb === 'add') {
    const counter = client.counter(path)
    return () => counter.add(1)
  }
  if (verb.startsWith('limit-')) return permitWithPauses(verb, path)
  if (verb === 'keys') {
    let key = 0
    return () => client.once(path, { key: String(key++) }).run(() => {})
  }
  const permits = { semaphore: 4, pool: 1_000 }[verb]
  if (verb !== 'lock' && !permits) throw new Error(`zkcoord for Node does not ${verb}`)
  const lock = permits ? client.semaphore(path, { permits }) : client.mutex(path)
  return async () => {
    const guard = await lock.acquire()
    await guard.release()
  }
})
