// Tests two instances of the shop against an in-memory server. Run them with `node --test`.

import assert from 'node:assert/strict'
import { afterEach, beforeEach, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'zkcoord'
import { MemoryServer } from 'zkcoord/testing'
import { createShop, pay, start } from './shop.mjs'

let server, shops, apps, started

beforeEach(async () => {
  server = await MemoryServer.start()
  const clients = [await connect(server.hosts), await connect(server.hosts)]
  const settings = { timeout: 30_000, schedule: '* * * * * *' } // every second
  const shared = createShop(clients[0], ':memory:')
  shops = clients.map((client) => ({ ...shared, client, ...settings }))
  started = performance.now()
  apps = await Promise.all(shops.map((shop) => start(shop, 0)))
})

afterEach(async () => {
  await Promise.all(apps.map((app) => app.stop()))
  await server.close()
})

const post = (app, user = 'ada') => fetch(`${app.url}/orders/7/payment`, { method: 'POST', headers: { user } })

test('concurrent requests get one receipt', async () => {
  const [first, second] = await Promise.all(apps.map(async (app) => (await post(app)).json()))
  assert.equal(first.receipt, second.receipt)
})

test('a late write is rejected', async () => {
  const [first, second] = shops
  first.charge = async (order) => {
    server.expire(first.client.sessionId)
    await pay(second, order)
    return 'late'
  }
  assert.equal(await pay(first, 7), null)
  assert.notEqual(await pay(second, 7), 'late')
})

test('the instances share each limit', async () => {
  const statuses = []
  for (const app of [...apps, ...apps, ...apps]) statuses.push((await post(app)).status)
  assert.deepEqual(statuses, [200, 200, 200, 200, 200, 429])
  assert.equal((await post(apps[0], '../bob')).status, 200)
})

test('an outage is a 503', async () => {
  shops[0].timeout = 200
  server.stop()
  assert.equal((await post(apps[0])).status, 503)
})

test('one instance writes each report', async () => {
  const reports = () => shops[0].sql('SELECT * FROM reports').length
  const seconds = () => (performance.now() - started) / 1_000
  while (reports() < 4) {
    assert(seconds() < 60)
    await sleep(50)
  }
  assert(reports() <= seconds() + 1)
})
