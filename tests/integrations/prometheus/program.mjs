// A program in Node that Prometheus scrapes. test_prometheus.py describes its commands.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'
import { connect, registerMetrics } from 'zkcoord'

// It is installed for the tests of the package.
const { register } = createRequire(new URL('../../../bindings-node/', import.meta.url))('prom-client')

const client = await connect(process.argv[2], { sessionTimeout: 20_000 })
const work = client.mutex('/work', { name: 'work' })
const taken = client.mutex('/taken', { name: 'taken' })
const held = client.mutex('/held/node', { name: 'held' })
const runs = client.counter('/runs', { name: 'runs' })

registerMetrics(client, register)
const server = createServer(async (_, response) => {
  response.setHeader('Content-Type', register.contentType).end(await register.metrics())
})
await once(server.listen(0, '127.0.0.1').unref(), 'listening')
console.log(String(server.address().port))

let guard
for await (const line of createInterface({ input: process.stdin })) {
  const [command, times] = line.split(' ')
  if (command === 'work') {
    for (let done = 0; done < Number(times); done++) await work.run(() => runs.add(1))
  } else if (command === 'try') {
    assert.equal(await taken.tryAcquire(), null)
  } else if (command === 'hold') {
    guard = await held.acquire()
  } else if (command === 'lose' && !guard.signal.aborted) {
    await once(guard.signal, 'abort')
  }
  console.log('done')
}
await client.close()
