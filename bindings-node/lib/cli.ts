#!/usr/bin/env node
// `npx zkcoord dev`. Its options and exit codes are those of the Python package's command.

import { parseArgs } from 'node:util'

import { MemoryServer } from './testing.js'

const USAGE = `usage: zkcoord dev [--port PORT] [--json]

Runs an in-memory stand-in for ZooKeeper until Ctrl-C, for development and tests.

  --port PORT  the port to listen on; default: 2181
  --json       print the address as JSON
  --memory     has no effect: this package always uses the in-memory server`
const EXIT_CODES = { USAGE: 64, NOT_STARTED: 69 }

function fail(code: keyof typeof EXIT_CODES, message: string): never {
  console.error(process.argv.includes('--json') ? JSON.stringify({ error: { code, message } }) : `zkcoord: ${message}`)
  process.exit(EXIT_CODES[code])
}

function parse() {
  const flag = { type: 'boolean' } as const
  try {
    return parseArgs({
      allowPositionals: true,
      options: { port: { type: 'string', default: '2181' }, json: flag, memory: flag, help: { ...flag, short: 'h' } },
    })
  } catch (error) {
    return fail('USAGE', (error as Error).message)
  }
}

async function main(): Promise<void> {
  const { values, positionals } = parse()
  if (values.help) return console.log(USAGE)
  if (positionals.join(' ') !== 'dev') {
    fail('USAGE', "the npm package has only 'zkcoord dev'; the other commands come with the Python package")
  }
  const port = Number(values.port)
  if (!/^[1-9]\d*$/.test(values.port) || port > 65535) fail('USAGE', `--port ${values.port}: must be from 1 to 65535`)

  // The tick of a typical server, so that sessions last as long as in production.
  const server = await MemoryServer.start({ port, tickTime: 2000 })
  process.on('SIGINT', () => server.close())
  const hosts = `localhost:${port}`
  const advice = `The in-memory server is ready at ${hosts}. Ctrl-C ends it and deletes its data.
It stands in for ZooKeeper in development and tests only.

Try this in Node:
  const { connect } = await import('zkcoord')
  const client = await connect('${hosts}')
  await client.mutex('/locks/report').run((guard) => console.log('locked, with fencing token', guard.token))`
  console.log(values.json ? JSON.stringify({ hosts, server: 'memory' }) : advice)
}

main().catch((error: Error) => fail('NOT_STARTED', `${error.message}; choose another port with --port`))
