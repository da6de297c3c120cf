// Calls every public method with arbitrary arguments. It may refuse them in words, but not crash, hang or fail in any other way.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { inspect } from 'node:util'

import * as fc from 'fast-check'
import { connect, InternalError, ZkcoordError } from 'zkcoord'

import { FULL, scenario, TIMEOUT } from './support.js'

type Method = (...args: unknown[]) => unknown

// The calls of each method. fast-check prints the seed of a run that fails.
const numRuns = FULL ? 100 : 12
fc.configureGlobal({ seed: FULL ? Number(process.env.ZKCOORD_TEST_LONG_SEED ?? 0) : 0 })

const oneValue = fc.oneof(
  fc.constantFrom('/a', '/a/b', '/', '', 'a', '/a/../b', '/\0', '\ud800', 'curator', 'i32', 'shared', undefined, null),
  fc.constantFrom(0, 1, 3, -1, 0.5, NaN, Infinity, 2 ** 31, 2 ** 53, 1n, -1n, 2n ** 63n, 2n ** 64n, true, false),
  fc.constantFrom<unknown[]>(
    () => 1,
    async () => null,
    Symbol('a'),
    new Date(NaN),
    Buffer.from('a'),
    AbortSignal.abort(),
  ),
  fc.anything({
    withBigInt: true,
    withMap: true,
    withNullPrototype: true,
    withSparseArray: true,
    withTypedArray: true,
  }),
)
const names = [
  'timeout',
  'signal',
  'permits',
  'scheme',
  'handoff',
  'linger',
  'min',
  'max',
  'default',
  'per',
  'window',
  'version',
  'mode',
]
const oneOptions = fc.dictionary(fc.constantFrom(...names), oneValue, { maxKeys: 3 })
const someArguments = fc.array(fc.oneof(oneValue, oneOptions), { maxLength: 4 })

/** Makes one call, ends what it began, and fails if the call fails in a way that is not documented. */
async function tryCall(call: () => unknown, description: () => string): Promise<void> {
  const waiting = new AbortController()
  const hung = sleep(TIMEOUT, undefined, { signal: waiting.signal }).then(
    () => assert.fail(`${description()} does not return`),
    () => {},
  )
  const called = (async () => {
    const result = (await call()) as { release?: unknown; return?: Method } | undefined | null
    // A lock refuses `release`, because only its guard has it.
    if (result?.constructor?.name === 'Guard') await (result.release as Method).call(result, { timeout: TIMEOUT })
    // A later `begin` with a long timeout would wait for this turn.
    if (result?.constructor?.name === 'Turn') await (result as AsyncDisposable)[Symbol.asyncDispose]()
    if (typeof result === 'object' && result && Symbol.asyncIterator in result) await result.return?.()
  })().catch((error: unknown) => {
    const isDocumented = error instanceof ZkcoordError || error instanceof DOMException
    assert(isDocumented && !(error instanceof InternalError), `${description()} fails with ${inspect(error)}`)
  })
  await Promise.race([called, hung])
  waiting.abort()
}

scenario('arbitrary arguments are accepted or refused in words', async ({ client }) => {
  const own = await client()
  const guard = await own.mutex('/guard').acquire()
  const locks = [own.mutex('/m'), own.reentrantMutex('/r'), own.rwLock('/w').read, own.multiMutex(['/x', '/y'])]
  const singletons = [own.once('/o'), own.election('/e')]
  const counters = [own.counter('/c'), own.stripedCounter('/s'), own.windowCounter('/v')]
  const limits = [
    own.rateLimiter('/l', { permits: 1_000_000, per: 1 }),
    own.missGuard('/g'),
    own.semaphore('/p', { permits: 3 }),
  ]
  const stats = own.mutex('/m').stats()
  let methods = 0
  for (const object of [own, own.locks, guard, ...locks, ...counters, ...limits, ...singletons, stats]) {
    const prototype = Object.getPrototypeOf(object) as Record<string, Method>
    for (const [name, { value, enumerable }] of Object.entries(Object.getOwnPropertyDescriptors(prototype))) {
      // These end the object; advice is a method that exists only to refuse.
      if (typeof value !== 'function' || ['constructor', 'close', 'release'].includes(name) || enumerable) continue
      if (/has no method/.test(String(value))) continue
      methods++
      const property = fc.asyncProperty(someArguments, async (args) => {
        const call = () => (value as Method).apply(object, args)
        await tryCall(
          call,
          () => `${prototype.constructor!.name}.${name}(${args.map((arg) => inspect(arg)).join(', ')})`,
        )
      })
      await fc.assert(property, { numRuns })
    }
  }
  assert(methods > 40, `only ${methods} methods were found`)
  await guard.release()
})

scenario('arbitrary arguments of connect are accepted or refused in words', async (context) => {
  const options = ['sessionTimeout', 'identity', 'auth', 'acl', 'tls', 'locksPath', 'signal']
  const given = fc.dictionary(fc.constantFrom(...options), oneValue, { maxKeys: 3 })
  // A text only extends the chroot, because it might be the name of somebody's host.
  const servers = oneValue.map((value) => (typeof value === 'string' ? `${context.hosts}/${value}` : value))
  const property = fc.asyncProperty(fc.oneof(servers, fc.constant(context.hosts)), given, async (hosts, options) => {
    const call = async () => (await connect(hosts as never, { connectTimeout: 1, ...options } as never)).close()
    await tryCall(call, () => `connect(${inspect(hosts)}, ${inspect(options)})`)
  })
  await fc.assert(property, { numRuns: 10 * numRuns })
})
