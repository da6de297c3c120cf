// Times the latest request out on SIGALRM, as a middleware would: it responds, and the handler runs on.

import { subscribe } from 'node:diagnostics_channel'

let latest
subscribe('http.server.request.start', ({ response }) => {
  latest = response
})
process.on('SIGALRM', () => (latest.headersSent ? latest.destroy() : latest.writeHead(504).end()))
