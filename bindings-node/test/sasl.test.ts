// Logins by DIGEST-MD5 and Kerberos, at servers that demand them.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { inspect } from 'node:util'

import { type ConnectOptions, connect, InvalidArgumentError, Sasl } from 'zkcoord'

import { Kit, type ZooKeeper } from '../../tests/kit/node/testkit.mjs'
import { TIMEOUT, unix } from './support.js'

const kit = new Kit()
const limit = { timeout: 4 * TIMEOUT }
let digestServer: ZooKeeper
let kerberosServer: ZooKeeper

before(async () => {
  digestServer = await kit.zookeeper({ sasl: 'digest' })
  kerberosServer = await kit.zookeeper({ sasl: 'kerberos' })
  process.env.KRB5_CONFIG = `${kerberosServer.sasl}/krb5.conf`
})
after(() => kit.close())

function kerberos(cache: string): Sasl {
  process.env.KRB5CCNAME = `${kerberosServer.sasl}/${cache}`
  return Sasl.kerberos({ host: 'localhost' })
}

function creator(sasl: Sasl): ConnectOptions {
  return { sasl, acl: 'creator', connectTimeout: TIMEOUT }
}

/** Holds a lock during `meanwhile`, and then through a cut connection. */
async function hold(server: ZooKeeper, sasl: Sasl, meanwhile?: () => Promise<void>) {
  const proxy = await kit.proxy(server.hosts)
  const client = await connect(proxy.address, creator(sasl))
  const guard = await client.mutex('/lock').acquire()
  await meanwhile?.()
  await proxy.cut()
  await client.counter('/counter').add(1)
  assert(guard.isHeld)
  await guard.release()
  await client.close()
}

async function expectNoAccess(server: ZooKeeper, sasl: Sasl) {
  const client = await connect(server.hosts, creator(sasl))
  await assert.rejects(client.counter('/counter').add(1), { name: 'NotAuthorizedError' })
  await client.close()
}

test('a lock is held through a cut, and only the creator has access', limit, async () => {
  await hold(digestServer, Sasl.digest('alice', 'alice-secret'))
  await expectNoAccess(digestServer, Sasl.digest('bob', 'böb-secret'))
})

unix(test, 'Kerberos')('a lock is held through a cut with Kerberos too', limit, async () => {
  await hold(kerberosServer, kerberos('alice.cache'))
  await expectNoAccess(kerberosServer, kerberos('bob.cache'))
})

test('a wrong password is refused', limit, async () => {
  const name = 'NotAuthorizedError'
  await assert.rejects(connect(digestServer.hosts, creator(Sasl.digest('alice', 'wrong'))), {
    name,
    message: /password/,
  })
})

unix(test, 'Kerberos')('a wrong key is refused', limit, async () => {
  const name = 'NotAuthorizedError'
  process.env.KRB5_CLIENT_KTNAME = `${kerberosServer.sasl}/wrong.keytab`
  await assert.rejects(connect(kerberosServer.hosts, creator(kerberos('empty.cache'))), { name, message: /no ticket/ })
  delete process.env.KRB5_CLIENT_KTNAME
})

test('no password is shown', limit, async () => {
  const sasl = Sasl.digest('alice', 'secret')
  assert.doesNotMatch(inspect({ sasl }, { showHidden: true }) + JSON.stringify(sasl), /secret/)
  const isDiscreet = (error: unknown) => error instanceof InvalidArgumentError && !inspect(error).includes('secret')
  assert.throws(() => Sasl.digest('alice', 'secret\ud800'), isDiscreet)
  assert.throws(() => Sasl.digest('alice', ['secret'] as never), isDiscreet)
  for (const wrong of ['alice:secret', { password: 'secret' }, null]) {
    await assert.rejects(connect(digestServer.hosts, { sasl: wrong as never }), isDiscreet)
  }
})
