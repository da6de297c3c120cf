// The entry `zkcoord/testing`.

import { clearInterval, setInterval } from 'node:timers'

import native from '../native.cjs'
import * as check from './arguments.js'
import type { Duration } from './duration.js'
import { postponeAborts } from './guard.js'

/** The options of {@link MemoryServer.start}. */
export interface MemoryServerOptions {
  /** The port to listen on. Default: a free one. */
  port?: number | undefined
  /** The tick in milliseconds. The shortest session timeout is two ticks. Default: 250. */
  tickTime?: Duration | undefined
}

/**
 * An in-memory stand-in for ZooKeeper, for development and tests. It listens on 127.0.0.1 and runs on its own thread, so fake timers
 * and a blocked event loop do not affect it. Like any server, it keeps the process alive until it is closed.
 */
export class MemoryServer implements AsyncDisposable {
  readonly #native: native.MemoryServer
  readonly #keepAlive: NodeJS.Timeout

  private constructor(server: native.MemoryServer) {
    if (!(server instanceof native.MemoryServer))
      throw new TypeError('use `await MemoryServer.start()` instead of `new`')
    this.#native = server
    // The timer also saves the server from garbage collection while a test remembers only its address.
    this.#keepAlive = setInterval(() => server, 2 ** 30)
  }

  /** Starts a server. Rejects if the port is not available. */
  static async start(options?: MemoryServerOptions): Promise<MemoryServer> {
    const { port = 0, tickTime } = check.options(options, ['port', 'tickTime'])
    if (!Number.isInteger(port) || port < 0 || port > 65535) {
      throw check.invalid(
        'port',
        port,
        'must be an integer from 0 to 65535',
        typeof port === 'number' ? 'range' : 'type',
      )
    }
    const tick = tickTime === undefined ? undefined : check.duration('tickTime', tickTime)
    return new MemoryServer(new native.MemoryServer(port, tick))
  }

  /** The address for `connect`, like `'127.0.0.1:40123'`. */
  get hosts(): string {
    return this.#native.hosts
  }

  /** Returns `true` unless the server is stopped or closed. */
  isRunning(): boolean {
    return this.#native.isRunning
  }

  /**
   * Expires the session `client.sessionId`, which deletes its ephemeral nodes. Throws if the session is unknown.
   *
   * When this returns, a client in this process has lost its locks and has a new session, unless the server is paused. Signals and
   * listeners follow through the event loop.
   */
  expire(sessionId: bigint): void {
    this.#native.expire(check.int64('sessionId', sessionId))
    postponeAborts()
  }

  /** Stops responding, but keeps connections open. */
  pause(): void {
    this.#native.pause()
  }

  /** Responds again. Sessions whose timeout passed during the pause expire. */
  resume(): void {
    this.#native.resume()
  }

  /** Closes all connections and refuses new ones. Data and sessions are kept. */
  stop(): void {
    this.#native.stop()
  }

  /** Restarts a stopped server on the same port. Each session has its whole timeout to reconnect. */
  start(): void {
    this.#native.start()
  }

  /** Frees the port and discards the data. May be called again. */
  async close(): Promise<void> {
    this.#native.close()
    clearInterval(this.#keepAlive)
  }

  /** Closes the server at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}
