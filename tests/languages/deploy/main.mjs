// A worker with long batches. deploy.test.mjs describes it.

import { appendFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'zkcoord'

const [hosts, log, count, batchMs] = process.argv.slice(2)
const record = (event, shard, number) => appendFileSync(log, `${event} ${process.pid} ${shard} ${number}\n`)

const client = await connect(hosts)
const shards = client.shards('/shards', { count: Number(count) })
process.once('SIGTERM', () => shards.leave())
console.log('ready')
await shards.run(async (shard, guard) => {
  const path = `/positions/${shard}`
  let position = Number((await client.value(path).get()).data)
  while (guard.isHeld) {
    record('begin', shard, ++position)
    await sleep(Number(batchMs))
    record('end', shard, position)
    await guard.setData(path, String(position))
  }
})
await client.close()
