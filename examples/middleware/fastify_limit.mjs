// Allows each address ten requests a minute across all hosts. See docs/frameworks.md.

import fastify from 'fastify'
import { connect } from 'zkcoord'

const PROXIES = [undefined, '127.0.0.1', '::1', '::ffff:127.0.0.1']
const client = await connect(process.env.ZKCOORD_HOSTS ?? 'localhost:2181', { wait: false })

const app = fastify({ trustProxy: (address, hop) => hop === 0 && PROXIES.includes(address) })
app.addHook('onRequest', async (request, reply) => {
  const path = `/limits/api/ip-${encodeURIComponent(request.ip)}`
  const limiter = client.rateLimiter(path, { permits: 10, per: 60_000, onUnreachable: 'allow' })
  const decision = await limiter.check({ timeout: 500 })
  if (decision.degraded) return
  reply.header('RateLimit-Limit', decision.limit)
  reply.header('RateLimit-Remaining', decision.remaining)
  reply.header('RateLimit-Reset', Math.ceil(decision.resetAfter / 1_000))
  if (decision.allowed) return
  reply.header('Retry-After', Math.ceil(decision.retryAfter / 1_000))
  return reply.code(429).send('too many requests\n')
})
app.addHook('onClose', () => client.close())
app.get('/', async () => 'hello\n')

await app.listen({ port: Number(process.env.PORT ?? 3000) })
console.log(`port ${app.server.address().port}`)
process.once('SIGTERM', () => app.close())
