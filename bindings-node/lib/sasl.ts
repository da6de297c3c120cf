// Options of a login by SASL.

import type { SaslOptions } from '../native.cjs'
import * as check from './arguments.js'

/** Options of {@link Sasl.kerberos}. The principal of a server is `service/host`. */
export interface KerberosOptions {
  /** The first part of the servers' principal. Default `'zookeeper'`. */
  service?: string | undefined
  /** Its second part. Default: each server's name in `hosts`. */
  host?: string | undefined
}

/**
 * A login that a client makes on each of its connections. A server has one mechanism, which its JAAS file sets. SASL encrypts
 * nothing: use {@link ConnectOptions.tls} for that.
 *
 * @example
 * ```js
 * const client = await connect('zk1:2181/app', { sasl: Sasl.digest('worker', 'secret'), acl: 'creator' })
 * ```
 */
export class Sasl {
  // Private, so that neither `console.log` nor JSON shows a password.
  readonly #options: SaslOptions

  private constructor(options: SaslOptions) {
    this.#options = options
  }

  /**
   * Returns a login by DIGEST-MD5. The user must be ASCII, without quotes and backslashes.
   *
   * @throws {@link InvalidArgumentError} if an argument is not a string. {@link connect} checks the rest.
   */
  static digest(user: string, password: string): Sasl {
    return new Sasl({ name: text('sasl.user', user), password: text('sasl.password', password) })
  }

  /**
   * Returns a login by Kerberos, with the tickets of `kinit` or the keytab in `KRB5_CLIENT_KTNAME`. The library of MIT Kerberos
   * must be installed.
   *
   * @throws {@link InvalidArgumentError} if an option is not a string. {@link connect} checks the rest.
   */
  static kerberos(options?: KerberosOptions): Sasl {
    const { service = 'zookeeper', host } = check.options(options, ['service', 'host'])
    return new Sasl({
      name: text('sasl.service', service),
      ...(host !== undefined && { host: text('sasl.host', host) }),
    })
  }

  /** @internal */
  static native(given: Sasl): SaslOptions {
    if (typeof given === 'object' && given !== null && #options in given) return given.#options
    throw check.invalid('sasl', typeof given, 'must be Sasl.digest(user, password) or Sasl.kerberos()')
  }
}

function text(argument: string, value: string): string {
  if (typeof value === 'string' && value.isWellFormed()) return value
  // The message shows the type only: the value may be a password.
  throw check.invalid(argument, typeof value, 'must be a well-formed string')
}
