// Candidates for leader in Node. election.test.mjs describes them.

import { setTimeout as sleep } from 'node:timers/promises'
import { AcquireTimeoutError, ConnectionLostError, connect, IndeterminateError, LockLostError } from 'zkcoord'

const [hosts, count] = process.argv.slice(2)
let stopped = false
process.stdin.on('end', () => (stopped = true)).resume()

/** Awaits a call, and returns undefined if it fails for a reason that a server that has stopped explains. */
async function attempt(call) {
  try {
    return await call
  } catch (error) {
    const expected = [AcquireTimeoutError, ConnectionLostError, IndeterminateError, LockLostError]
    if (!expected.some((type) => error instanceof type)) throw error
  }
}

async function runForLeader() {
  const client = await connect(hosts, { sessionTimeout: 4_000 })
  const mutex = client.mutex('/election')
  console.log('ready')
  while (!stopped) {
    const guard = await attempt(mutex.acquire({ timeout: 500 }))
    while (guard?.isHeld && !stopped) {
      await attempt(guard.setData('/leader', String(guard.token)))
      await sleep(10)
    }
    await attempt(guard?.release())
  }
  await client.close()
}

await Promise.all(Array.from({ length: Number(count) }, runForLeader))
