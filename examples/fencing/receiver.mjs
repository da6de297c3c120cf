// An HTTP server that rejects writes with an old fencing token.

import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'

const reports = new Map() // in a real service a table, with the token in the row

const server = createServer(async (request, response) => {
  const body = await text(request)
  const header = request.headers['fencing-token']
  if (!/^\d+$/.test(header ?? '')) return response.writeHead(400).end('Fencing-Token is missing\n')
  // No `await` between the comparison and the write: nothing else runs in between.
  const token = BigInt(header)
  if (token < (reports.get(request.url)?.token ?? 0n)) return response.writeHead(409).end('too late\n')
  reports.set(request.url, { token, body })
  response.end('written\n')
})
server.listen(process.env.PORT ?? 3000, () => console.log(`port ${server.address().port}`))
process.once('SIGTERM', () => server.close())
