// Options of encrypted connections.

import { fileURLToPath } from 'node:url'

import * as check from './arguments.js'

/**
 * Options of encrypted connections. The files hold PEM or DER. They are checked before anything is sent, and read again for every
 * new connection, so renewed certificates need no restart.
 */
export interface TlsOptions {
  /**
   * The file with the certificates of the trusted authorities. No others are trusted. Default: the authorities of the
   * system, or those in the file that the environment variable `SSL_CERT_FILE` names.
   */
  ca?: string | URL | undefined
  /**
   * The file with the certificate of this client. Servers ask for one unless their `ssl.clientAuth` is `none`. Requires
   * `key`.
   */
  cert?: string | URL | undefined
  /** The file with the private key for `cert`. It may be the same file as `cert`. */
  key?: string | URL | undefined
  /** The password of `key`, which is ignored if the key is not encrypted. */
  keyPassword?: string | Uint8Array | undefined
  /**
   * Requires a server's certificate to be valid for the host name in `hosts`. Default `true`. With `false`, the owner of
   * any certificate of a trusted authority can impersonate the server.
   */
  verifyHostname?: boolean | undefined
}

/** @internal */
export function tlsOptions(given: TlsOptions) {
  // The messages of this file show types only: a value may be a key or a password.
  if (typeof given !== 'object' || Array.isArray(given) || given instanceof Uint8Array) {
    throw check.invalid('tls', typeof given, 'must be an object')
  }
  const options = check.options(given, ['ca', 'cert', 'key', 'keyPassword', 'verifyHostname'], 'tls')
  const { ca, cert, key, keyPassword, verifyHostname = true } = options
  return {
    ...(ca !== undefined && { ca: file('tls.ca', ca) }),
    ...(cert !== undefined && { cert: file('tls.cert', cert) }),
    ...(key !== undefined && { key: file('tls.key', key) }),
    ...(keyPassword !== undefined && { keyPassword: password(keyPassword) }),
    verifyHostname: check.boolean('tls.verifyHostname', verifyHostname),
  }
}

function password(value: string | Uint8Array): Uint8Array {
  if (typeof value === 'string' || value instanceof Uint8Array) return Buffer.from(value)
  throw check.invalid('tls.keyPassword', typeof value, 'must be a string or a Uint8Array')
}

function file(argument: string, value: string | URL): string {
  if (typeof value === 'string' && value.isWellFormed() && !value.includes('\0')) return value
  if (!(value instanceof URL)) throw check.invalid(argument, typeof value, 'must be the path of a file or a file: URL')
  if (value.protocol !== 'file:') throw check.invalid(argument, value.protocol, 'must be a file: URL')
  return fileURLToPath(value)
}
