// Prints a table of each kind of lock against each way in which work shares a thread. No program names an owner.
//
// A program (`sharing/main*`) gets the server's address. For each way and kind, it makes four deposits that read a balance, wait and
// write it back. It prints `WAY,KIND,DEPOSITS,BALANCE`, where a deposit whose acquire has failed does not count.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { after, test } from 'node:test'
import { promisify } from 'node:util'

import { Kit } from '../kit/node/testkit.mjs'
import { here } from './program.mjs'

const PROGRAMS = {
  Python: [process.env.SHARING_PYTHON, here('sharing/main.py')],
  Node: [process.execPath, here('sharing/main.mjs')],
  Rust: [process.env.SHARING_RUST],
  'C++': [process.env.SHARING_CPP],
  Go: [process.env.SHARING_GO],
}
const KINDS = ['mutex', 'write', 'semaphore', 'multi', 'reentrant']
const DEPOSITS = 4

const PASSED_ON = 'the thread or task acquires again after it has passed its guard on, which looks like recursion'
const POOLED = 'the next job runs on a thread whose last job still holds the lock, which looks like recursion'

/** The rows in which a reentrant mutex may lose an update, as the language's own recursive mutex would. */
const EXPLAINED = {
  'Python, dispatcher': PASSED_ON,
  'Python, asyncio dispatcher': PASSED_ON,
  'Python, thread pool': POOLED,
  'C++, dispatcher': PASSED_ON,
  'Go, goroutines': POOLED,
}

/** The cells in which calls fail instead of waiting, besides those of the row whose holder cannot run while another call waits. */
const REFUSED = ['Rust, tokio tasks: reentrant', 'Python, FastAPI dependency: reentrant']
const BLOCKED_LOOP = 'Python, blocking coroutines'

const kit = new Kit()
const { hosts } = await kit.zookeeper()
after(() => kit.close())

test('only a reentrant mutex is ever shared without a named owner', { timeout: 300_000 }, async () => {
  const rows = new Map()
  for (const [language, [program, ...args]] of Object.entries(PROGRAMS)) {
    const { stdout } = await promisify(execFile)(program, [...args, hosts])
    for (const line of stdout.trim().split('\n')) {
      const [way, kind, deposits, balance] = line.split(',')
      const row = `${language}, ${way}`
      const outcome = deposits !== balance ? 'LOSES' : Number(deposits) < DEPOSITS ? 'refuses' : 'waits'
      rows.set(row, { ...rows.get(row), [kind]: outcome })
    }
  }
  const table = [['', ...KINDS, 'why it can lose'], Array(KINDS.length + 2).fill('---')]
  for (const [row, cells] of rows) table.push([row, ...KINDS.map((kind) => cells[kind]), EXPLAINED[row] ?? ''])
  console.log(table.map((cells) => `| ${cells.join(' | ')} |`).join('\n'))

  assert.equal(rows.size, 12)
  for (const [row, cells] of rows) {
    for (const kind of KINDS.filter((kind) => kind !== 'reentrant' || !EXPLAINED[row])) {
      const cell = `${row}: ${kind}`
      assert.equal(cells[kind], row === BLOCKED_LOOP || REFUSED.includes(cell) ? 'refuses' : 'waits', cell)
    }
  }
})
