// Takes a lock through the installed package, over TLS if ZKCOORD_TLS_HOSTS is set.

import { connect } from 'zkcoord'

const { ZKCOORD_TLS_HOSTS: secure, ZKCOORD_TLS_CA: ca, ZKCOORD_TLS_CERT: cert, ZKCOORD_TLS_KEY: key } = process.env
const client = await connect(secure ?? process.env.ZKCOORD_HOSTS, secure ? { tls: { ca, cert, key } } : {})
const token = await client.mutex('/packages/lock').run((guard) => guard.token, { timeout: 60_000 })
console.log(`Node: token ${token}${secure ? ', over TLS' : ''}`)
await client.close()
