import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'

import { ConnectionLostError, InvalidArgumentError, Sasl, sharedClient } from 'zkcoord'

import { endsWith, run } from './process.js'
import { proxied, REFUSING, scenario, TIMEOUT } from './support.js'

scenario('concurrent callers share a client until it is closed', async ({ hosts }) => {
  for (const count of [1n, 2n]) {
    const [client, ...others] = new Set(await Promise.all([1, 2, 3].map(() => sharedClient(hosts))))
    assert.deepEqual(others, [])
    {
      await using same = await sharedClient(hosts)
      assert.equal(same, client)
    }
    assert.equal(await client!.counter('/runs').increment({ timeout: TIMEOUT }), count)
    await client!.close()
  }
})

scenario('a client that is still closing is replaced', async ({ hosts }) => {
  const old = await sharedClient(hosts)
  const guard = await old.mutex('/lock').acquire({ timeout: TIMEOUT })
  const closing = old.close()
  const next = await sharedClient(hosts)
  assert.equal(await next.counter('/runs').increment({ timeout: TIMEOUT }), 1n)
  await Promise.all([guard.release(), closing, next.close()])
})

test('equal arguments share a client without waiting for a server', async () => {
  const get = (password: string, locksPath?: string) =>
    sharedClient(REFUSING, { sasl: Sasl.digest('ann', password), auth: ['digest', 'a:b'], acl: 'open', locksPath })
  const clients = [await get('secret-1'), await get('secret-2'), await get('secret-1', '/other')]
  assert.equal(new Set(clients).size, 3)
  assert.equal(await get('secret-1', '/locks'), clients[0])
  const globals = Object.getOwnPropertySymbols(globalThis).map((name) => Reflect.get(globalThis, name))
  assert.doesNotMatch(inspect(globals, { depth: 3, showHidden: true }), /secret-/)
  await Promise.all(clients.map((client) => client.close()))
})

proxied('a failure to connect is not remembered', async ({ hosts, proxy }) => {
  const options = { wait: true, connectTimeout: 2_000 }
  await proxy.refuse(true)
  await Promise.all([1, 2].map(() => assert.rejects(sharedClient(hosts, options), ConnectionLostError)))
  await proxy.refuse(false)
  const client = await sharedClient(hosts, options)
  assert.equal(client.state, 'connected')
  await client.close()
})

test('a signal and malformed options are refused', async () => {
  const { signal } = new AbortController()
  for (const options of [{ signal }, signal, null, 5, { sessionTimeOut: 1 }]) {
    await assert.rejects(sharedClient(REFUSING, options as never), InvalidArgumentError)
  }
})

scenario('import, require and a reload share a client, which the exit closes', async ({ hosts, children }) => {
  const program = `
    const require = (await import('node:module')).createRequire(process.cwd() + '/')
    const imported = await (await import('zkcoord')).sharedClient(hosts, { sessionTimeout: 60_000 })
    const required = await require('zkcoord').sharedClient(hosts, { sessionTimeout: 60_000 })
    for (const file in require.cache) if (file.endsWith('.js')) delete require.cache[file]
    const reloaded = await require('zkcoord').sharedClient(hosts, { sessionTimeout: 60_000 })
    globalThis.guard = await imported.mutex('/lock').acquire()
    console.log(imported === required, imported === reloaded)`
  assert.deepEqual(await run(hosts, program).ended, endsWith('true true\n'))
  assert.deepEqual(await children('/lock'), [])
})
