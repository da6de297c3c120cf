import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'

import { connect, keyPath } from 'zkcoord'

import { REFUSING, scenario, TIMEOUT } from './support.js'

scenario('keys give the paths of the shared table', async ({ client }) => {
  const table = readFileSync(new URL('../../tests/languages/keys.tsv', import.meta.resolve('zkcoord')), 'utf8')
  for (const [key, path] of table
    .trimEnd()
    .split('\n')
    .map((line) => line.split('\t'))) {
    assert.equal(keyPath('/keys', key!), path)
  }
  assert.equal(keyPath('/', -7, '\0', 2n ** 64n), '/-7/%00/18446744073709551616')
  for (const key of ['', undefined, true, 1.5, Number.NaN, 2 ** 53, '\ud800', 'x'.repeat(5_000)]) {
    assert.throws(() => keyPath('/keys', key as string), { code: 'ERR_ZKCOORD_INVALID_ARGUMENT', message: /^key / })
  }
  const own = await client()
  assert.throws(() => own.mutex('/keys/..'), /keyPath/)
})

scenario('a decision has headers, and remains plain data', async ({ client }) => {
  const limiter = (await client()).rateLimiter('/limit', { permits: 1, per: 3_600_000 })
  const allowed = await limiter.check({ timeout: TIMEOUT })
  assert.deepEqual(allowed.headers(), {
    'RateLimit-Limit': '1',
    'RateLimit-Remaining': '0',
    'RateLimit-Reset': String(Math.ceil(allowed.resetAfter / 1_000)),
  })
  const refused = await limiter.peek({ timeout: TIMEOUT })
  assert.equal(refused.headers()['Retry-After'], String(Math.ceil(refused.retryAfter / 1_000)))
  assert.deepEqual(structuredClone(refused), refused)

  await using offline = await connect(REFUSING, { wait: false })
  const degraded = await offline.rateLimiter('/limit', { permits: 1, onUnreachable: 'deny' }).check({ timeout: 10 })
  assert.deepEqual(degraded.headers(), { 'Retry-After': '1' })
})

scenario('the headers of a decision agree with each other', async ({ client }) => {
  const own = await client()
  const large = own.rateLimiter('/large', { permits: 2, per: 3_600_000, burst: 10 })
  assert.equal((await large.check({ timeout: TIMEOUT })).headers()['RateLimit-Remaining'], '2')

  const small = own.rateLimiter('/small', { permits: 2, per: 3_600_000, burst: 1 })
  await small.check({ timeout: TIMEOUT })
  const refused = (await small.check({ timeout: TIMEOUT })).headers()
  assert.equal(refused['RateLimit-Reset'], refused['Retry-After'])
})
