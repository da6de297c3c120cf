// Shared by all tests: one real server, and for each test its own chroot and clients. The server is that of
// `zkcoord-testkit run`. Without it, each file starts its own.

import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'

import { type Client, type ConnectOptions, connect, type Guard } from 'zkcoord'

import { type HostileServer, Kit, type Proxy as KitProxy, type Observer } from '../../tests/kit/node/testkit.mjs'

/** The choice of the long forms of tests: all cases, more rounds, random seeds. */
export const FULL = process.env.ZKCOORD_FULL === '1'
/** Longer than any step of a test takes on a loaded machine, in milliseconds. */
export const TIMEOUT = 30_000
/** The milliseconds by which a loaded machine may miss a deadline. */
export const LATENESS = 5_000
/** The options of a client whose test waits for the end of a lease. */
export const SHORT_SESSION = { sessionTimeout: 4_000 }

/** The server, the chroot and the clients of one test. */
export interface TestContext {
  observer: Observer
  /** The address and the chroot, for code that connects by itself. */
  hosts: string
  chroot: string
  /** Connects a client that is closed after the test. */
  client(options?: ConnectOptions): Promise<Client>
  /** Returns the names of the children of a path below the chroot; none if it is missing. */
  children(path: string): Promise<string[]>
  /** Starts a server that forges one answer of the real one. */
  hostile(attack: string): Promise<HostileServer>
}

const kit = new Kit()
let started: Promise<string> | undefined

/** An address of ours that refuses connections. */
export const REFUSING = await kit.refusingAddress()

after(() => kit.close())

async function server(): Promise<string> {
  const port = process.env.ZKCOORD_TESTKIT_SERVER?.split(' ')[0]
  if (port) return `127.0.0.1:${port}`
  started ??= kit.zookeeper().then(({ hosts }) => hosts)
  return await started
}

/** Runs a test whose clients connect to `address`, and closes them. */
async function withContext(address: string, run: (context: TestContext) => Promise<void>): Promise<void> {
  const upstream = await server()
  const observer = kit.observer(upstream)
  const chroot = `/test-${randomUUID()}`
  const hosts = address + chroot
  const clients: Client[] = []
  const client = async (options?: ConnectOptions) => {
    const client = await connect(hosts, { sessionTimeout: 20_000, ...options })
    clients.push(client)
    return client
  }
  const children = async (path: string) => (await observer.children(chroot + path)) ?? []
  const hostile = (attack: string) => kit.hostileServer(upstream, attack)
  try {
    await run({ observer, hosts, chroot, client, children, hostile })
  } finally {
    await Promise.all(clients.map((client) => client.close({ timeout: TIMEOUT })))
  }
}

/** Defines a test with its own chroot and clients. */
export function scenario(name: string, run: (context: TestContext) => Promise<void>): void {
  test(name, { timeout: 4 * TIMEOUT }, async () => withContext(await server(), run))
}

/** Defines a test whose clients reach the server through a proxy, with which it makes outages. */
export function proxied(name: string, run: (context: TestContext & { proxy: KitProxy }) => Promise<void>): void {
  test(name, { timeout: 4 * TIMEOUT }, async () => {
    const proxy = await kit.proxy(await server())
    await withContext(proxy.address, async (context) => {
      try {
        await run({ ...context, proxy })
      } finally {
        // A client without a server takes seconds to close.
        await Promise.all([proxy.refuse(false), proxy.stall(false), proxy.holdReplies(false)])
      }
    })
  })
}

/** Marks a test that needs something that Windows lacks, and skips it there: `unix(scenario)(name, run)`. */
export function unix<Define>(define: Define, feature = 'signals'): Define {
  const skip = (name: string) => test(name, { skip: `needs Unix: ${feature}` })
  return process.platform === 'win32' ? (skip as Define) : define
}

/** Polls until `condition` holds, for changes that nothing notifies of. */
export async function eventually(condition: () => boolean | Promise<boolean>, expected: string): Promise<void> {
  const end = Date.now() + TIMEOUT
  for (let pause = 5; !(await condition()); pause = Math.min(1.3 * pause, 100)) {
    assert(Date.now() < end, `not within ${TIMEOUT} ms: ${expected}`)
    await sleep(pause)
  }
}

/** Waits until the signal has aborted, and returns its reason. */
export function aborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve(signal.reason)
    // The timer keeps the process alive, which the client does not.
    const timer = setTimeout(() => resolve(new Error(`not aborted within ${TIMEOUT} ms`)), TIMEOUT)
    signal.addEventListener('abort', () => {
      clearTimeout(timer)
      resolve(signal.reason)
    })
  })
}

/** Acquires with a signal that aborts after `delay` milliseconds, and releases a lock that was granted before. */
export async function acquireAndAbort(
  acquire: (options: { signal: AbortSignal }) => Promise<Guard>,
  delay: number,
): Promise<void> {
  const controller = new AbortController()
  const waiting = acquire({ signal: controller.signal })
  setTimeout(() => controller.abort('too late'), delay)
  const guard = await waiting.catch((error: unknown) => assert.equal(error, 'too late'))
  await guard?.release()
}

/** Returns the time that `work` takes, in milliseconds. */
export async function timed(work: () => Promise<unknown>): Promise<number> {
  const start = performance.now()
  await work()
  return performance.now() - start
}
