// Allows each address ten requests a minute across all hosts. See docs/frameworks.md.

import express from 'express'
import { connect, keyPath } from 'zkcoord'

const PROXIES = [undefined, '127.0.0.1', '::1', '::ffff:127.0.0.1']
// Some proxies append the caller's port, as in 203.0.113.7:4711 or [2001:db8::7]:4711.
const WITH_PORT = /^(?:([\d.]+)|\[(.+)\])(?::\d+)?$/
const client = await connect(process.env.ZKCOORD_HOSTS ?? 'localhost:2181', { wait: false })

const app = express()
app.set('trust proxy', (address, hop) => hop === 0 && PROXIES.includes(address))
app.use(async (request, response, next) => {
  const path = keyPath('/limits/api', `ip-${request.ip?.replace(WITH_PORT, '$1$2')}`)
  const limiter = client.rateLimiter(path, { permits: 10, per: 60_000, onUnreachable: 'allow' })
  const decision = await limiter.check({ timeout: 500 })
  response.set(decision.headers())
  if (decision.allowed) return next()
  response.status(429).send('too many requests\n')
})
app.get('/', (_request, response) => response.send('hello\n'))

const server = app.listen(process.env.PORT ?? 3000, () => console.log(`port ${server.address().port}`))
process.once('SIGTERM', () => server.close(() => client.close()))
