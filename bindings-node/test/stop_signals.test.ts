// A close waits for the guards from `acquire` once the process has been told to stop.

import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'

import { AcquireTimeoutError } from 'zkcoord'

import { endsWith, run } from './process.js'
import { eventually, scenario, TIMEOUT, unix } from './support.js'

for (const signal of ['SIGTERM', 'SIGINT'] as const) {
  unix(scenario)(`a step keeps its lock through ${signal}`, async ({ hosts, client }) => {
    const { child, ended, output } = run(
      hosts,
      `
      import { once } from 'node:events'
      const own = await connect(hosts, { gracePeriod: 3_600_000 })
      process.prependOnceListener('${signal}', () => own.close().finally(() => process.exit()))
      const guard = await own.mutex('/lock').acquire()
      const [alive, finish] = [setInterval(() => {}, 1000), once(process, 'SIGUSR2')]
      guard.signal.addEventListener('abort', () => console.log('told'))
      console.log('begun')
      await finish
      console.log('ended')
      await guard.release()`,
    )
    await eventually(() => output() === 'begun\n', 'the step begins')
    child.kill(signal)
    await eventually(() => output().endsWith('told\n'), 'the step is told to stop')
    const mutex = (await client()).mutex('/lock')
    await assert.rejects(mutex.acquire({ timeout: 500 }), AcquireTimeoutError)
    child.kill('SIGUSR2')
    assert.deepEqual(await ended, endsWith('begun\ntold\nended\n'))
    await mutex.run(() => {}, { timeout: TIMEOUT })
  })
}

unix(scenario)('a parked guard is freed for its own process, and its release fails', async ({ hosts }) => {
  const { ended } = run(
    hosts,
    `
    import { once } from 'node:events'
    const own = await connect(hosts, { gracePeriod: 200 })
    const [guard, stopped] = [await own.mutex('/lock').acquire(), once(process, 'SIGTERM')]
    const alive = setInterval(() => {}, 1000)
    await mutex.inspect()
    process.kill(process.pid)
    await stopped
    clearInterval(alive)
    await own.close()
    await mutex.run(() => guard.release().catch(({ code }) => console.log(code)))`,
  )
  const { output, errors } = await ended
  assert.equal(output, 'ERR_ZKCOORD_LOCK_LOST\n')
  assert.match(errors, /freed by a close after the grace period/)
})

unix(scenario)('a turn that is reported within the grace period counts, without a warning', async (context) => {
  const { ended } = run(
    context.hosts,
    `
    import { once } from 'node:events'
    const own = await connect(hosts, { gracePeriod: 3_600_000 })
    const closed = once(process, 'SIGTERM').then(() => own.close())
    const [turn, alive] = [await own.once('/job').begin(), setInterval(() => {}, 1000)]
    process.kill(process.pid)
    await client.mutex('/job/lock').acquire({ timeout: 500 }).catch(() => console.log('kept'))
    await turn.succeed()
    await closed
    clearInterval(alive)`,
  )
  assert.deepEqual(await ended, endsWith('kept\n'))
  assert.notEqual((await (await context.client()).once('/job').status()).lastSuccess, null)
})

scenario('without a signal, a close frees a guard at once', async ({ client, children }) => {
  const own = await client({ gracePeriod: 3_600_000 })
  const guard = await own.mutex('/lock').acquire()
  await own.close()
  assert.deepEqual(await children('/lock'), [])
  await guard.release()
})

scenario('without a signal, `await using` keeps its lock through a close', async ({ client, children }) => {
  const own = await client({ gracePeriod: 100 })
  {
    await using _guard = await own.mutex('/lock').acquire()
    await using turn = await own.once('/job').begin()
    await own.close()
    await sleep(500)
    assert.deepEqual([(await children('/lock')).length, (await children('/job/lock')).length], [1, 1])
    assert(turn.guard)
  }
  await eventually(async () => (await children('/lock')).length === 0, 'the release frees the lock')
})

const UNHANDLED = {
  'has no listener': '',
  'has removed its listeners': `
    process.on('SIGTERM', () => {}).on('SIGTERM', () => {})
    await mutex.run(() => {})
    process.removeAllListeners('SIGTERM')`,
  'raises it again as its only listener': `
    process.on('SIGTERM', function raise() {
      if (process.listenerCount('SIGTERM') > 1) return
      process.off('SIGTERM', raise)
      process.kill(process.pid)
    })
    await mutex.run(() => {})`,
  'has loaded the package twice': `
    const require = (await import('node:module')).createRequire(process.cwd() + '/')
    for (const file in require.cache) if (!file.endsWith('.node')) delete require.cache[file]
    await require('zkcoord').connect(hosts)
    process.on('SIGTERM', console.log)
    await mutex.run(() => {})
    process.off('SIGTERM', console.log)`,
}

for (const [name, code] of Object.entries(UNHANDLED)) {
  unix(scenario)(`SIGTERM still ends a program that ${name}`, async ({ hosts }) => {
    const { ended } = run(hosts, `${code}\nprocess.kill(process.pid); setTimeout(() => {}, ${TIMEOUT})`)
    assert.deepEqual(await ended, { code: null, signal: 'SIGTERM', output: '', errors: '' })
  })
}
