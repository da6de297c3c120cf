// Allows each address ten requests a minute across all hosts. See docs/frameworks.md.

import express from 'express'
import { connect } from 'zkcoord'

const PROXIES = [undefined, '127.0.0.1', '::1', '::ffff:127.0.0.1']
const client = await connect(process.env.ZKCOORD_HOSTS ?? 'localhost:2181', { wait: false })

const app = express()
app.set('trust proxy', (address, hop) => hop === 0 && PROXIES.includes(address))
app.use(async (request, response, next) => {
  const path = `/limits/api/ip-${encodeURIComponent(request.ip)}`
  const limiter = client.rateLimiter(path, { permits: 10, per: 60_000, onUnreachable: 'allow' })
  const decision = await limiter.check({ timeout: 500 })
  if (decision.degraded) return next()
  response.set('RateLimit-Limit', String(decision.limit))
  response.set('RateLimit-Remaining', String(decision.remaining))
  response.set('RateLimit-Reset', String(Math.ceil(decision.resetAfter / 1_000)))
  if (decision.allowed) return next()
  response.set('Retry-After', String(Math.ceil(decision.retryAfter / 1_000)))
  response.status(429).send('too many requests\n')
})
app.get('/', (_request, response) => response.send('hello\n'))

const server = app.listen(process.env.PORT ?? 3000, () => console.log(`port ${server.address().port}`))
process.once('SIGTERM', () => server.close(() => client.close()))
