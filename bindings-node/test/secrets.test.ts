// No secret is in an error's properties, which error trackers record, or in what `inspect` shows.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inspect } from 'node:util'

import { connect, Sasl, sharedClient, ZkcoordError } from 'zkcoord'

import { REFUSING } from './support.js'

const SECRET = 'hunter2'
const KEY = `-----BEGIN PRIVATE KEY-----\n${SECRET}\n-----END PRIVATE KEY-----\n`
const VALID = { auth: ['digest', `ann:${SECRET}`], sasl: Sasl.digest('ann', SECRET), acl: 'creator' } as const

function assertHidden(value: unknown): void {
  const shown = inspect(value, { showHidden: true, depth: 8, maxStringLength: null })
  const bytes = Buffer.from(SECRET).toString('hex').replace(/../g, '$& ').trim()
  for (const form of [SECRET, bytes]) assert(!shown.includes(form), shown)
}

function isDiscreet(error: unknown): boolean {
  assertHidden(error)
  return error instanceof ZkcoordError
}

const FAILURES: unknown[][] = [
  [REFUSING, { ...VALID, wait: true, connectTimeout: 50 }],
  [REFUSING, { ...VALID, sessionTimeout: 1 }],
  [REFUSING, `ann:${SECRET}`],
  [REFUSING, { password: SECRET }],
  [REFUSING, { auth: `ann:${SECRET}` }],
  [REFUSING, { auth: ['digest', [SECRET]] }],
  [REFUSING, { sasl: { user: 'ann', password: SECRET } }],
  [REFUSING, { sasl: Sasl.digest(`"${SECRET}`, 'ann') }],
  [REFUSING, { tls: KEY }],
  [REFUSING, { tls: { key: Buffer.from(KEY) } }],
  [REFUSING, { tls: { keyPassword: [SECRET] } }],
  [REFUSING, { tls: { cert: KEY, key: KEY, keyPassword: SECRET } }],
  [`ann:${SECRET}@${REFUSING}`],
  [{ hosts: REFUSING, ...VALID }],
  [[{ host: REFUSING, password: SECRET }]],
]

for (const open of [connect, sharedClient]) {
  test(`the errors of ${open.name} show no secret`, async () => {
    for (const given of FAILURES) await assert.rejects(Reflect.apply(open, undefined, given), isDiscreet)
  })
}

test('a login and a client show no secret', async () => {
  assert.throws(() => Sasl.digest('ann', [SECRET] as never), isDiscreet)
  await using client = await connect(REFUSING, { ...VALID, wait: false })
  assertHidden([VALID.sasl, client, client.mutex('/lock')])
})
