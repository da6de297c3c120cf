// A member of a ring in Node. ../why.test.mjs describes it.

import { once } from 'node:events'

import { connect } from 'zkcoord'

const [hosts, first, second] = process.argv.slice(2)
const client = await connect(hosts)
const work = async () => {
  console.log('held')
  await once(process.stdin, 'data')
  await client.mutex(second).acquire()
}
await client.mutex(first).run(work) // here
