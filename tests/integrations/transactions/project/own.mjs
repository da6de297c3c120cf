// The user's own code that the recipes for Node call.

import pg from 'pg'

async function transaction(work) {
  const db = new pg.Client().on('error', console.error)
  await db.connect()
  try {
    await db.query('BEGIN')
    await work(db)
    await db.query('COMMIT')
  } finally {
    await db.end()
  }
}

/** Ignores the fencing token, so that only the lock protects the balance. */
export const charge = (order) =>
  transaction(async (db) => {
    const { rows } = await db.query('SELECT balance FROM accounts WHERE id = $1', [order])
    await db.query('UPDATE accounts SET balance = $1 WHERE id = $2', [BigInt(rows[0].balance) + 1n, order])
  })

async function deposit(request, response) {
  await transaction((db) =>
    db.query('UPDATE accounts SET balance = balance + 1 WHERE id = $1', [request.params.number]),
  )
  return response.send('deposited\n')
}

/** Express passes `next`, and Fastify takes the promise. */
export const depositWithoutLock = (request, response, next) => deposit(request, response).catch(next)

export async function* readRows() {
  yield 'first\n'
  await transaction((db) => db.query("SELECT pause($1, 'statement')", [process.env.ACCOUNT]))
  yield 'last\n'
}

export const sendReminders = (token) => console.log('reminders', token)
export const writeReport = (token) => console.log('report', token)
