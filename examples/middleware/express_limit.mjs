// Allows each caller ten requests a minute across all hosts. See docs/frameworks.md.

import { isIPv6, SocketAddress } from 'node:net'
import express from 'express'
import { connect, keyPath } from 'zkcoord'

const PROXIES = [undefined, '127.0.0.1', '::1', '::ffff:127.0.0.1']
// Some proxies append the caller's port, as in 203.0.113.7:4711 or [2001:db8::7]:4711.
const WITH_PORT = /^(?:([\d.]+)|\[(.+)\])(?::\d+)?$/
const client = await connect(process.env.ZKCOORD_HOSTS ?? 'localhost:2181', { wait: false })

// Returns an IPv4 address, or the /56 network of an IPv6 address, since a subscriber has a whole network.
function caller(ip = '') {
  const address = ip.replace(WITH_PORT, '$1$2')
  if (!isIPv6(address)) return address
  const canonical = (text) => new SocketAddress({ address: text, family: 'ipv6' }).address
  const ipv4 = /^::ffff:(\d+\.[\d.]+)$/.exec(canonical(address))
  if (ipv4) return ipv4[1]
  const [head, tail = []] = canonical(address)
    .split('::')
    .map((half) => half.split(':').map((group) => group || '0'))
  const [a, b, c, d] = [...head, ...Array(8 - head.length - tail.length).fill('0'), ...tail]
  return `${canonical(`${a}:${b}:${c}:${d.slice(0, -2)}00::`)}/56`
}

const app = express()
app.set('trust proxy', (address, hop) => hop === 0 && PROXIES.includes(address))
async function limit(request, response, next) {
  const path = keyPath('/limits/api', `ip-${caller(request.ip)}`)
  const limiter = client.rateLimiter(path, {
    permits: 10,
    per: Temporal.Duration.from({ minutes: 1 }),
    onUnreachable: 'allow',
  })
  const decision = await limiter.check({ timeout: 2_000 })
  response.set(decision.headers())
  if (decision.allowed) return next()
  response.status(429).send('too many requests\n')
}
// Before Express 5, a middleware that rejects would end the process.
app.use((request, response, next) => void limit(request, response, next).catch(next))
app.get('/', (_request, response) => response.send('hello\n'))

const server = app.listen(process.env.PORT ?? 3000, () => console.log(`port ${server.address().port}`))
process.once('SIGTERM', () => server.close(() => client.close()))
