// Starts the programs of the tests in this folder, and waits for what they do.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'

/** Returns the path of a file in this folder. */
export const here = (name) => fileURLToPath(new URL(name, import.meta.url))

/** The choice of the long forms of the tests. */
export const FULL = process.env.ZKCOORD_FULL === '1'

/** Polls until `condition` gives a result, and returns it. The limit has room for a loaded machine. */
export async function eventually(condition, description, intervalMs = 10) {
  const end = Date.now() + 60_000
  for (;;) {
    const result = await condition()
    if (result) return result
    assert(Date.now() < end, `did not happen within a minute: ${description}`)
    await sleep(intervalMs)
  }
}

const children = []

/** Kills all programs that were started, also those that failed to start. Otherwise they keep the test's process alive. */
export function killPrograms() {
  for (const child of children) child.kill('SIGKILL')
}

/** Starts a program, and waits until it has printed `line` a number of times. `ended` is awaited for its end, and `output` has its further lines. */
export async function startProgram([program, ...args], line, times = 1, stderr = 'inherit') {
  const child = spawn(program, args, { stdio: ['pipe', 'pipe', stderr] })
  children.push(child)
  const ended = once(child, 'exit')
  const output = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  for (let count = 0; count < times; count++) {
    const { value } = await output.next()
    assert.equal(value, line, `${program} ended before it was ready`)
  }
  return { child, ended, output }
}
