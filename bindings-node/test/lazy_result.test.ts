// An Observable or a stream does its work after the lock has been released. Each program is a process, which warns only once.

import assert from 'node:assert/strict'

import { run } from './process.js'
import { scenario } from './support.js'

/** Returns the warnings of a program that runs each function twice. */
async function warnings(hosts: string, functions: string, more = ''): Promise<string[]> {
  const program = `
    const { IncomingMessage, ServerResponse } = await import('node:http')
    const { PassThrough, Readable } = await import('node:stream')
    const { pipeline } = await import('node:stream/promises')
    const observable = { pipe() {}, subscribe() {} }
    process.on('warning', ({ code, message }) => console.log(code, message.split(',')[0]))
    for (const fn of [${functions}, ${functions}]) {
      let made
      const result = await mutex.run(async () => (made = await fn()))
      if (result !== made) console.log('replaced')
    }
    ${more}`
  const { code, output, errors } = await run(hosts, program, '--no-warnings').ended
  assert.deepEqual({ code, errors }, { code: 0, errors: '' })
  return output.split('\n').slice(0, -1)
}

for (const [kind, fn] of [
  ['an Observable', '() => observable'],
  ['a stream', '() => Readable.from([1])'],
  ['a stream', '() => new ReadableStream()'],
  ['a stream', '() => new PassThrough().pipe(new PassThrough())'],
] as const) {
  scenario(`${fn} is warned of once`, async ({ hosts }) => {
    assert.deepEqual(await warnings(hosts, fn), [`ZKCOORD_LAZY_RESULT fn returned ${kind}`])
  })
}

scenario('finished work, and objects that only resemble lazy ones, are not warned of', async ({ hosts }) => {
  const functions = `
    () => null,
    () => ({ stream: Readable.from([1]) }),
    () => ({ subscribe() {}, publish() {} }),
    () => ({ ...observable, next() {} }),
    () => new PassThrough(),
    () => new ServerResponse(new IncomingMessage()),
    () => new Proxy({}, { get: (_, name) => (name === 'then' ? undefined : process.exit(1)) }),
    async () => { const { body } = new Response('a'); for await (const _ of body); return body },
    async () => { const rows = Readable.from(['a']); await rows.toArray(); return rows },
    async () => { const out = new PassThrough().resume(); await pipeline(Readable.from(['a']), out); return out }`
  const load = `await client.missGuard('/misses').load('key', () => Readable.from([1]))`
  assert.deepEqual(await warnings(hosts, functions, load), [])
})
