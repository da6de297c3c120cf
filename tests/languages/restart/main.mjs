// A holder in Node that never looks at its guard. ../README.md describes it.

import { text } from 'node:stream/consumers'
import { inspect } from 'node:util'
import { connect } from 'zkcoord'

async function work(guard) {
  // Logging a guard is not listening to it.
  inspect(guard)
  JSON.stringify(guard)
  console.log('locked')
  await text(process.stdin)
}

const [api, hosts, path] = process.argv.slice(2)
const client = await connect(hosts, { locksPath: '/restart' })
if (api === 'mutex') await client.mutex(path).run(work)
else await client.locks.request(path.split('/').at(-1), work)
await client.close()
