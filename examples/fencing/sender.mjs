// Writes to receiver.mjs under a lock, and sends the fencing token along.

import { connect } from 'zkcoord'

const client = await connect(process.env.ZKCOORD_HOSTS ?? 'localhost:2181')
await client.mutex('/locks/report').run(
  async (guard) => {
    const response = await fetch(process.env.REPORTS ?? 'http://localhost:3000/december', {
      method: 'PUT',
      headers: { 'Fencing-Token': String(guard.token) },
      body: 'final',
      signal: guard.signal, // ends the request if the lock is lost
    })
    console.log(response.status === 409 ? 'a later holder has written' : await response.text())
  },
  { timeout: 5_000 },
)
await client.close()
