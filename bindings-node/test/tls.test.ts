// Encrypted connections to a server that requires a certificate.

import assert from 'node:assert/strict'
import { createPrivateKey } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { after, before, test } from 'node:test'
import { pathToFileURL } from 'node:url'

import { ConnectionLostError, connect, InvalidArgumentError, type TlsOptions } from 'zkcoord'

import { Kit, type Tls, type ZooKeeper } from '../../tests/kit/node/testkit.mjs'
import { LATENESS, TIMEOUT, unix } from './support.js'

const kit = new Kit()
let zookeeper: ZooKeeper
let secure: Tls
let valid: { ca: string; cert: string; key: string }
let otherName: string

before(async () => {
  zookeeper = await kit.zookeeper({ tls: true })
  assert(zookeeper.tls)
  secure = zookeeper.tls
  valid = { ca: secure.ca, cert: secure.cert, key: secure.key }
  otherName = secure.hosts.replace('localhost', '127.0.0.1')
})
after(() => kit.close())

/** Expects that connecting fails for this reason. The timeout leaves a loaded server the time to refuse. */
async function expectRefusal(hosts: string, tls: TlsOptions | undefined, reason: string) {
  await assert.rejects(connect(hosts, { tls, connectTimeout: LATENESS }), (error: unknown) => {
    assert(error instanceof ConnectionLostError, String(error))
    assert(error.message.includes(reason), error.message)
    return true
  })
}

test('a client with a certificate can lock and count', { timeout: 4 * TIMEOUT }, async () => {
  const client = await connect(secure.hosts, { tls: { ...valid, ca: pathToFileURL(valid.ca) } })
  const guard = await client.mutex('/tls/lock').acquire()
  assert.equal(await client.counter('/tls/counter').add(3), 3n)
  await guard.release()
  await client.close()
})

test('a client or server without a valid certificate is refused with the reason', {
  timeout: 4 * TIMEOUT,
}, async () => {
  await Promise.all([
    expectRefusal(secure.hosts, { ...valid, ca: secure.stranger }, 'UnknownIssuer'),
    expectRefusal(secure.hosts, {}, 'UnknownIssuer'),
    expectRefusal(secure.hosts, { ca: valid.ca }, 'it refused with'),
    expectRefusal(otherName, valid, 'not valid for name'),
    expectRefusal(secure.hosts, undefined, 'check whether its port expects TLS'),
    expectRefusal(zookeeper.hosts, valid, 'check whether its port expects TLS'),
  ])
})

test('verifyHostname: false accepts another host name', { timeout: 4 * TIMEOUT }, async () => {
  const client = await connect(otherName, { tls: { ...valid, verifyHostname: false } })
  await client.close()
})

unix(test, 'its paths')('an invalid file is named in the error', { timeout: 4 * TIMEOUT }, async () => {
  for (const name of ['ca', 'cert', 'key'] as const) {
    for (const bad of ['/nowhere/file.pem', '/', '/dev/null']) {
      await assert.rejects(connect(secure.hosts, { tls: { ...valid, [name]: bad } }), (error: unknown) => {
        assert(error instanceof InvalidArgumentError, String(error))
        assert(error.message.startsWith(`tls.${name} ${JSON.stringify(bad)}`), error.message)
        return true
      })
    }
  }
  for (const tls of [{ cert: valid.cert }, { key: valid.key }, { ...valid, key: secure.stranger_key }]) {
    await assert.rejects(connect(secure.hosts, { tls }), InvalidArgumentError)
  }
})

test('an encrypted key needs its password', { timeout: 4 * TIMEOUT }, async () => {
  const key = `${valid.key}.encrypted`
  const encryption = { type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'secret' } as const
  writeFileSync(key, createPrivateKey(readFileSync(valid.key)).export(encryption))
  await (await connect(secure.hosts, { tls: { ...valid, key, keyPassword: 'secret' } })).close()
  await assert.rejects(connect(secure.hosts, { tls: { ...valid, key, keyPassword: Buffer.of(1) } }), /does not decrypt/)
})
