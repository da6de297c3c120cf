// One client for each set of arguments, for programs that have no place to connect.

import * as check from './arguments.js'
import { Client } from './client.js'
import { open } from './connect.js'
import { argumentError } from './error.js'
import { type ConnectOptions, connectOptions } from './options.js'

/**
 * Returns this process's client for these arguments, and connects on first use.
 *
 * Call it wherever you need the client, also in a module that is reloaded. A worker thread gets its own. The client belongs to the
 * process, so the end of an `await using` block leaves it open. It is closed when the process exits; if you call `close()` earlier,
 * or if connecting fails, the next call replaces it.
 *
 * @param hosts - the servers, as for {@link connect}
 * @param options - those of {@link connect}, except that `wait` defaults to `false`, and that there is no `signal`
 * @throws {@link InvalidArgumentError} if hosts, options or the files of `tls` are invalid; with `wait: true`, the errors of
 *   {@link connect}
 *
 * @example
 * ```ts
 * const client = await sharedClient('zk1:2181,zk2:2181/app')
 * await client.counter('/counters/runs').increment()
 * ```
 */
export async function sharedClient(hosts: string, options?: Omit<ConnectOptions, 'signal'>): Promise<Client> {
  const checked = connectOptions(options, { wait: false })
  if (checked.signal) {
    const message = 'options.signal: would cancel the client of other callers too; pass it to the calls of the client'
    throw argumentError(message, { name: 'options.signal', kind: 'value' })
  }
  const servers = check.hosts(hosts)
  return await registry().get(JSON.stringify([servers, checked]), () => open(servers, checked))
}

interface Entry {
  readonly connecting: Promise<Client>
  client?: Client
}

class Registry {
  // Private, because the keys contain passwords.
  readonly #entries = new Map<string, Entry>()

  get(key: string, connect: () => Promise<Client>): Promise<Client> {
    const known = this.#entries.get(key)
    if (known && !isClosed(known)) return known.connecting
    for (const [other, entry] of this.#entries) if (isClosed(entry)) this.#entries.delete(other)
    const entry: Entry = {
      connecting: connect().then(
        (client) => {
          // A closing client refuses new calls, although its state is not `closed` yet.
          const close: Client['close'] = (options) => {
            if (this.#entries.get(key) === entry) this.#entries.delete(key)
            return Client.prototype.close.call(client, options)
          }
          entry.client = Object.defineProperties(client, {
            close: { value: close, configurable: true, writable: true },
            [Symbol.asyncDispose]: { value: leaveOpen },
          })
          return client
        },
        (error: unknown) => {
          this.#entries.delete(key)
          throw error
        },
      ),
    }
    this.#entries.set(key, entry)
    return entry.connecting
  }
}

function isClosed({ client }: Entry): boolean {
  return client?.state === 'closed'
}

async function leaveOpen(): Promise<void> {}

// The registry is global, because some development servers reload packages too. Each installed copy of this package has its own,
// because the errors and owners of one copy mean nothing to another.
function registry(): Registry {
  const key = Symbol.for(`zkcoord.sharedClients ${__filename}`)
  const globals = globalThis as Record<symbol, Registry | undefined>
  globals[key] ??= new Registry()
  return globals[key]
}
