// A payment service; see README.md. Run it with `node main.mjs`.

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import express from 'express'
import Database from 'libsql'
import { AcquireTimeoutError, keyPath, LockLostError } from 'zkcoord'

const CLAIM = `INSERT INTO orders (id, token) VALUES (?, ?)
    ON CONFLICT (id) DO UPDATE SET token = excluded.token WHERE orders.token <= excluded.token
    RETURNING receipt`
const SAVE = 'UPDATE orders SET receipt = ? WHERE id = ? AND token = ? RETURNING id'
const REPORT = 'INSERT INTO reports SELECT CURRENT_TIMESTAMP, count(receipt) FROM orders'

/** Stands in for a payment provider, and resolves to a receipt. */
async function charge(order) {
  console.log('charging order', order)
  return randomUUID()
}

/** Returns what one instance of the service depends on. Tests override the defaults. */
export function createShop(client, file = 'shop.db') {
  const database = new Database(file)
  const sql = (statement, ...values) => database.prepare(statement).all(values)
  sql('PRAGMA busy_timeout = 30000')
  sql('CREATE TABLE IF NOT EXISTS orders (id BIGINT PRIMARY KEY, token BIGINT NOT NULL, receipt TEXT)')
  sql('CREATE TABLE IF NOT EXISTS reports (written TEXT, paid BIGINT)')
  return { client, sql, charge, schedule: '0 2 * * *', timeout: 2_000 }
}

/** Resolves to the order's receipt, or to null if a later holder has taken over. */
export async function pay(shop, order) {
  let saved = null
  const work = async (guard) => {
    const [claimed] = shop.sql(CLAIM, order, guard.token)
    if (!claimed) return
    guard.check()
    const receipt = claimed.receipt ?? (await shop.charge(order))
    if (shop.sql(SAVE, receipt, order, guard.token).length) saved = receipt
  }
  try {
    await shop.client.mutex(`/locks/orders/${order}`).run(work, { timeout: shop.timeout })
  } catch (error) {
    // The release can report a loss after the receipt is saved.
    if (!(error instanceof LockLostError)) throw error
  }
  return saved
}

/** Takes one of the user's permits. */
async function isAllowed(shop, user) {
  const path = keyPath('/limits', `user-${user}`)
  const limiter = shop.client.rateLimiter(path, {
    permits: 5,
    per: Temporal.Duration.from({ minutes: 1 }),
    onUnreachable: 'allow',
  })
  return (await limiter.check({ timeout: shop.timeout })).allowed
}

/** Creates the HTTP API. */
function createApp(shop) {
  return express().post('/orders/:order/payment', async (request, response) => {
    const order = Number(request.params.order)
    if (!Number.isSafeInteger(order)) return response.sendStatus(422)
    // A real service would take the user from its authentication.
    if (!(await isAllowed(shop, request.get('user') ?? 'guest'))) return response.sendStatus(429)
    try {
      const receipt = await pay(shop, order)
      return receipt ? response.json({ receipt }) : response.sendStatus(409)
    } catch (error) {
      if (error instanceof AcquireTimeoutError) return response.sendStatus(error.unreachable ? 503 : 409)
      throw error
    }
  })
}

/** Serves the API and the nightly job until `stop` is called. */
export async function start(shop, port) {
  const server = createApp(shop).listen(port, '127.0.0.1')
  await once(server, 'listening')
  const job = shop.client.once('/jobs/report', {
    schedule: shop.schedule,
    maxDelay: Temporal.Duration.from({ hours: 1 }),
  })
  const serving = job.serve(() => shop.sql(REPORT), { onError: console.error })
  async function stop() {
    await once(server.close(), 'close')
    job.leave()
    await serving
    await shop.client.close()
  }
  return { url: `http://127.0.0.1:${server.address().port}`, stop }
}
