// An Observable or a stream does its work after the lock has been released.

import assert from 'node:assert/strict'
import { IncomingMessage, ServerResponse } from 'node:http'
import { Socket } from 'node:net'
import { PassThrough, Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'

import { scenario } from './support.js'

const observable = { pipe() {}, subscribe() {} }

const LAZY: [string, () => unknown][] = [
  ['an Observable', () => observable],
  ['a stream', () => Readable.from([1])],
  ['a stream', () => new ReadableStream()],
  ['a stream', () => new PassThrough().pipe(new PassThrough())],
]

scenario('a lazy result is refused, and is no success of a job', async ({ client, children }) => {
  const own = await client()
  const job = own.once('/job')
  for (const [kind, fn] of LAZY) {
    const refusal = { name: 'InvalidArgumentError', message: new RegExp(`^fn: returned ${kind}`) }
    await assert.rejects(own.mutex('/lock').run(fn), refusal)
    await assert.rejects(job.run(fn), refusal)
  }
  assert.equal((await job.status()).lastSuccess, null)
  assert.deepEqual(await children('/lock'), [])
})

scenario('finished work, and objects that only resemble lazy ones, are returned', async ({ client }) => {
  const own = await client()
  const [rows, out, { body }] = [Readable.from(['a']), new PassThrough().resume(), new Response('a')]
  await Promise.all([rows.toArray(), pipeline(Readable.from(['a']), out), body!.pipeTo(new WritableStream())])
  const results = [
    null,
    { stream: Readable.from([1]) },
    { subscribe() {}, publish() {} },
    { ...observable, next() {} },
    new PassThrough(),
    new ServerResponse(new IncomingMessage(new Socket())),
    new Proxy({}, { get: (_, name) => (name === 'then' ? undefined : assert.fail('the proxy was examined')) }),
    rows,
    out,
    body,
  ]
  for (const result of results) assert((await own.mutex('/lock').run(() => result)) === result)
  assert((await own.missGuard('/misses').load('key', () => Readable.from([1]))) instanceof Readable)
})
