// Runs the shop until SIGTERM or Ctrl-C.

import { connect } from 'zkcoord'
import { createShop, start } from './shop.mjs'

// Connects without waiting, so that the service can start during an outage.
const client = await connect(process.env.ZKCOORD_HOSTS ?? 'localhost:2181/shop', { wait: false })
const { url, stop } = await start(createShop(client), process.env.PORT ?? 8000)
process.once('SIGTERM', stop).once('SIGINT', stop)
console.log(`listening at ${url}`)
