// Ends a job's run in every way in every language, and compares its status with the table of docs/once-reference.md.
//
// A program (`endings/main*`) gets the server's address, a path, a method (`run`, `serve` or `begin`) and an end, and prints
// `called` when it has the turn. It causes `success`, `error`, `close`, `cancel` and `withdraw` itself. The test causes `kill`,
// `loss` and `signal`.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, describe, test } from 'node:test'
import { connect } from 'zkcoord'

import { Kit } from '../kit/node/testkit.mjs'
import { eventually, here, killPrograms, startProgram } from './program.mjs'

const python = process.env.CONTENDER_PYTHON
/** The row of the table for each way of ending. */
const ROWS = {
  success: 'success',
  error: 'failure',
  kill: 'failure',
  loss: 'failure',
  close: 'planned stop',
  cancel: 'planned stop',
  signal: 'planned stop',
  withdraw: '`withdraw()`',
}
const COMMON = ['success', 'error', 'kill', 'loss', 'close', 'withdraw']
const programs = {
  rust: { command: [process.env.ENDINGS_RUST], ends: [...COMMON, 'cancel'] },
  cpp: { command: [process.env.ENDINGS_CPP], ends: COMMON },
  python: { command: [python, here('endings/main.py')], ends: [...COMMON, 'signal'] },
  asyncio: { command: [python, here('endings/main_aio.py')], ends: [...COMMON, 'cancel'] },
  node: { command: [process.execPath, here('endings/main.mjs')], ends: [...COMMON, 'cancel'] },
}
// The core's tests cover the exception for paused jobs.
const manual = readFileSync(here('../../docs/once-reference.md'), 'utf8')
  .replace(', unless the job is paused |', ' |')
  .split('\n')

const kit = new Kit()
// All sessions get 30 s, which is long enough for a loaded machine.
const { hosts, observer } = await kit.zookeeper({
  properties: { minSessionTimeout: '30000', maxSessionTimeout: '30000' },
})
const operator = await connect(hosts, { sessionTimeout: 30_000 })
after(async () => {
  killPrograms()
  await operator.close()
  await kit.close()
})

/** Lets a program run a job that is given up and triggered, so that no retry hides the outcome. */
async function play(path, end, command) {
  const job = operator.once(path, { every: 86_400_000, attempts: 1 })
  await (await job.begin({ timeout: 60_000 })).guard.release()
  await job.trigger()
  const before = await job.status()

  const { child, ended } = await startProgram(command, 'called', 1, 'ignore')
  const holders = async () => (await observer.children(`${path}/lock`)) ?? []
  if (end === 'signal') child.kill('SIGTERM')
  if (end === 'kill') {
    child.kill('SIGKILL')
    await ended
  }
  if (end === 'kill' || end === 'loss') await observer.delete(`${path}/lock/${(await holders())[0]}`)
  await ended
  await eventually(async () => (await holders()).length === 0, 'the lock is free')

  const status = await job.status()
  const cells = [
    ROWS[end],
    status.lastSuccess ? 'yes' : 'no',
    status.lastFailure > before.lastFailure ? 'yes' : 'no',
    ['reset', 'given back', 'used'][status.attempts],
    status.triggered ? 'given back' : 'used',
  ]
  assert.equal(
    `| ${cells.join(' | ')} |`,
    manual.find((line) => line.startsWith(`| ${ROWS[end]} |`)),
  )
}

describe('how a run ends', { concurrency: 14, timeout: 300_000 }, () => {
  for (const [language, { command, ends }] of Object.entries(programs)) {
    for (const end of ends) {
      for (const method of { withdraw: ['begin'], cancel: ['serve'] }[end] ?? ['run', 'serve']) {
        const path = `/${language}/${method}-${end}`
        test(path, () => play(path, end, [...command, hosts, path, method, end]))
      }
    }
  }
  for (const end of ['success', 'error', 'kill', 'loss', 'signal']) {
    const [path, step] = [`/command/${end}`, { success: 'true', error: 'false' }[end] ?? 'sleep 300']
    const once = [python, '-m', 'zkcoord', 'once', `--hosts=${hosts}`, '--every=1d', '--attempts=1', '--timeout=60']
    test(path, () => play(path, end, [...once, path, '--', 'sh', '-c', `echo called; exec ${step}`]))
  }
})
