// A gateway to a paid API. All its processes share the API's quotas. See README.md in this folder.
//
//     npx tsc --module nodenext --target es2023 --types node --rootDir . gateway.mts
//     UPSTREAM_URL=https://api.example.com/complete PORT=8000 node gateway.mjs
//     curl localhost:8000 -H 'Tenant: ada' -d '{"prompt": "Hello", "max_tokens": 500}'

import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { AcquireTimeoutError, connect, keyPath, type PermitReservation, type RateLimiter } from 'zkcoord'

const UPSTREAM_URL = new URL(process.env.UPSTREAM_URL ?? '')
const PERIOD = 60_000
const WAIT = 5_000 // the milliseconds for which a request may wait at its tenant's limit

const client = await connect(process.env.ZKCOORD_HOSTS ?? 'localhost:2181')

/** Returns a limiter that refuses calls while ZooKeeper is unreachable, so that an outage costs no money. */
function limiter(path: string, permits: number): RateLimiter {
  return client.rateLimiter(path, { permits, per: PERIOD, onUnreachable: 'deny' })
}

const tokens = limiter('/paid-api/tokens', 10_000)
const requests = limiter('/paid-api/requests', 60)

/** Reserves at each limit in turn. If one refuses, the earlier ones get their permits back. */
async function reserveAll<T extends [RateLimiter, number][]>(...wanted: T) {
  const reservations: PermitReservation[] = []
  try {
    for (const [limit, permits] of wanted) {
      // Only the first may wait, or the earlier permits would age before the call is made.
      reservations.push(await limit.reserve(permits, { timeout: reservations.length ? 0 : WAIT }))
    }
  } catch (error) {
    await Promise.all(reservations.map((reservation) => reservation.settle(0)))
    throw error
  }
  return reservations as { [Index in keyof T]: PermitReservation }
}

interface Answer {
  status: number
  body?: string
  /** In milliseconds. */
  retryAfter?: number | undefined
}

/** Calls the API within all limits. */
async function complete(tenant: string, body: string): Promise<Answer> {
  const asked: { prompt: string; max_tokens: number } = JSON.parse(body)
  const estimate = Math.floor(asked.prompt.length / 4) + asked.max_tokens
  const own = limiter(keyPath('/paid-api/tenants', tenant), 20)
  const [turn, budget] = await reserveAll([own, 1], [tokens, estimate], [requests, 1])

  try {
    const headers = { 'Content-Type': 'application/json' }
    const response = await fetch(UPSTREAM_URL, { method: 'POST', headers, body, signal: AbortSignal.timeout(60_000) })
    const answer = await response.text()
    if (response.status === 429) {
      const retryAfter = 1_000 * (Number(response.headers.get('Retry-After')) || 1)
      await requests.pause(retryAfter, { timeout: WAIT }).catch(() => {}) // after a failure, the next 429 tries again
      await Promise.all([budget.settle(0), turn.settle(0)])
      return { status: 429, retryAfter }
    }
    await budget.settle(JSON.parse(answer).usage.total_tokens)
    return { status: 200, body: answer }
  } catch {
    return { status: 502 } // the cost is unknown, so the estimate stands
  }
}

/** Returns the answer to a request that did not reach the API. */
function refusal(error: unknown): Answer {
  if (error instanceof AcquireTimeoutError) {
    return { status: error.unreachable ? 503 : 429, retryAfter: error.retryAfter }
  }
  // An estimate above the whole quota is a RangeError too.
  const isBadRequest = [SyntaxError, TypeError, RangeError].some((Class) => error instanceof Class)
  return { status: isBadRequest ? 400 : 500, body: String(error) }
}

const server = createServer(async (request, response) => {
  const tenant = String(request.headers.tenant ?? 'anonymous')
  const { status, body, retryAfter } = await text(request)
    .then((body) => complete(tenant, body))
    .catch(refusal)
  if (retryAfter) response.setHeader('Retry-After', Math.ceil(retryAfter / 1_000))
  response.writeHead(status).end(body)
})
server.listen(Number(process.env.PORT ?? 8000), '127.0.0.1', () => {
  console.log(`port ${(server.address() as AddressInfo).port}`)
})
process.once('SIGTERM', () => server.close(() => void client.close()))
