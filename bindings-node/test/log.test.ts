import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { inspect } from 'node:util'

import type { LogMessage } from 'zkcoord'

import { run } from './process.js'
import { aborted, eventually, scenario, TIMEOUT } from './support.js'

scenario('the log is published on the diagnostics channel zkcoord', async ({ client, observer, chroot }) => {
  const messages: LogMessage[] = []
  const listener = (message: unknown) => void messages.push(message as LogMessage)
  subscribe('zkcoord', listener)
  try {
    const own = await client({ auth: ['digest', 'user:a secret'], acl: 'open' })
    const guard = await own.mutex('/lock').acquire()
    await observer.delete(chroot + guard.node)
    await aborted(guard.signal)
    const isLoss = ({ level, message }: LogMessage) =>
      level === 'warn' && message.includes(`lock lost node=${guard.node}`)
    await eventually(() => messages.some(isLoss), 'the loss is logged')
    const hasConnected = ({ level, message }: LogMessage) => level === 'info' && message.startsWith('connected')
    await eventually(() => messages.some(hasConnected), 'the connection is logged')
    assert(messages.every(({ message }) => !message.includes('secret')))
  } finally {
    unsubscribe('zkcoord', listener)
  }
})

scenario('every loop logs a failure once, as an error with what was thrown', async ({ client }) => {
  const own = await client()
  const messages: LogMessage[] = []
  const listener = (message: unknown) => void messages.push(message as LogMessage)
  const thrown = Object.assign(new Error('no customer'), { request: { password: 'a secret', error: {} } })
  thrown.request.error = thrown
  const fail = () => Promise.reject(thrown)
  subscribe('zkcoord', listener)
  try {
    await assert.rejects(own.once('/job', { every: 3_600_000 }).serve(fail, { onError: fail }))
    await assert.rejects(own.election('/leader').run(fail))
    await assert.rejects(own.shards('/shards', { count: 1 }).run(fail))
  } finally {
    unsubscribe('zkcoord', listener)
  }
  const failures = messages.filter(({ message }) => message.includes('no customer'))
  assert.deepEqual(
    failures.map(({ level, error }) => [level, error === thrown]),
    Array.from({ length: 3 }, () => ['error', true]),
  )
  const copies = failures.map((message) => ({ ...message }))
  for (const show of [JSON.stringify, inspect]) assert.doesNotMatch(show([failures, copies]), /a secret/)
})

scenario("a job's failure is printed with its stack and causes, but without other properties", async ({ hosts }) => {
  const program = `
    const job = client.once('/job', { every: 3_600_000 })
    await job.serve(function sendReport() {
      job.leave()
      throw Object.assign(new Error('no report', { cause: new Error('status 500') }), { token: 'a' + ' secret' })
    })`
  const { errors } = await run(hosts, program).ended
  assert.match(errors, /a job failed: Error: no report\n +at sendReport.*\ncaused by status 500/s)
  assert.doesNotMatch(errors, /a secret/)
})

scenario("a worker's failure is logged in the main thread too", async ({ hosts }) => {
  const program = `
    const { subscribe } = await import('node:diagnostics_channel')
    const { Worker } = await import('node:worker_threads')
    const timer = setTimeout(() => {}, ${TIMEOUT})
    subscribe('zkcoord', ({ level, message }) => {
      if (!message.includes('no customer')) return
      console.log(level)
      clearTimeout(timer)
    })
    const lead = async (hosts) => {
      const client = await require('zkcoord').connect(hosts)
      await client.election('/leader').run(() => Promise.reject(new Error('no customer'))).catch(() => client.close())
    }
    new Worker('(' + lead + ')(' + JSON.stringify(hosts) + ')', { eval: true, execArgv: [] })`
  assert.equal((await run(hosts, program).ended).output, 'error\n')
})

scenario('NODE_DEBUG=zkcoord prints the log', async ({ hosts, observer, chroot }) => {
  const program = `
    const guard = await mutex.acquire()
    console.log(guard.node)
    setInterval(() => {}, 1_000)`
  process.env.NODE_DEBUG = 'zkcoord'
  const { child, output, errors } = run(hosts, program)
  delete process.env.NODE_DEBUG
  await eventually(() => output().endsWith('\n'), 'the child holds the lock')
  await observer.delete(chroot + output().trim())
  await eventually(() => /^ZKCOORD \d+: warn: lock lost node=\/lock\//m.test(errors()), 'the loss is printed')
  child.kill()
})
