// Opens a client.

import native from '../native.cjs'
import * as check from './arguments.js'
import { Client } from './client.js'
import { closeAtExit } from './exit.js'
import { publishLog } from './log.js'
import { settle, unwrap } from './op.js'
import { type ConnectOptions, connectOptions } from './options.js'

/**
 * Connects to a ZooKeeper ensemble.
 *
 * @param hosts - the servers, optionally followed by a chroot, which is made if it is missing: `'zk1:2181,zk2:2181/app'`
 * @returns the client, once it has a session
 * @throws {@link InvalidArgumentError} if hosts, options or the files of `tls` are invalid; {@link ConnectionLostError} if
 *   no server answers within `connectTimeout`, or TLS fails with all servers; {@link NotAuthorizedError} if the servers
 *   refuse the authentication or the chroot; {@link UnsupportedError} for TLS in a build without it, and for Kerberos
 *   where it is not installed; the signal's reason
 *
 * @example
 * ```ts
 * await using client = await connect('zk1:2181,zk2:2181/app', { sessionTimeout: 15_000 })
 * ```
 */
export async function connect(hosts: string, options?: ConnectOptions): Promise<Client> {
  const checked = connectOptions(options)
  return await open(check.hosts(hosts), checked)
}

/**
 * Connects with arguments that have been checked.
 *
 * @internal
 */
export async function open(servers: string, options: ReturnType<typeof connectOptions>): Promise<Client> {
  const { native: checked, locksPath, signal } = options
  closeAtExit()
  publishLog()
  const connecting = settle(
    () => unwrap(native.connect(servers, checked)),
    { signal },
    (client) => client.close([]),
  )
  return new Client(await connecting, locksPath)
}
