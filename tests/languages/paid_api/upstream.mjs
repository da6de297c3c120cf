// A mock of a paid API, which enforces quotas of requests and tokens. Its period outlasts any test.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { json } from 'node:stream/consumers'

/** Starts the mock. A request names its own `cost` in tokens, and may ask for a 429 with `retryAfter` seconds. */
export async function startUpstream(quota) {
  const seen = { requests: 0, tokens: 0, overQuota: 0, times: [] }
  const server = createServer(async (request, response) => {
    const { cost, retryAfter } = await json(request)
    seen.times.push(Date.now())
    const isOverQuota = ++seen.requests > quota.requests || seen.tokens + cost > quota.tokens
    if (isOverQuota) seen.overQuota++
    if (isOverQuota || retryAfter) return response.writeHead(429, { 'Retry-After': retryAfter ?? 1 }).end()
    seen.tokens += cost
    response.end(JSON.stringify({ usage: { total_tokens: cost } }))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { url: `http://127.0.0.1:${server.address().port}/`, seen, close: () => server.close() }
}
