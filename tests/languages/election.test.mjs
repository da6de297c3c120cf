// Candidates in four languages elect leaders while the server stops, again and again.
//
// The server is stopped for 5/8 of the session timeout or longer, but not for all of it: the leader's lease ends, and its session
// lives on.
//
// A candidate (`candidate.rs`, `.c`, `.py`, `.mjs`) gets the server's address and the number of candidates as arguments, and
// prints `ready` for each candidate that is connected. Each candidate has a client of its own. It acquires the mutex and writes
// its token to `/leader` through the guard for as long as it leads. It keeps every guard that it loses, because a lost mutex
// yields to the thread that acquired it. Only Node, which has no such threads, releases them. At the end of the standard input
// it stops.

import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'zkcoord'

import { Kit } from '../kit/node/testkit.mjs'
import { eventually, FULL, here, killPrograms, startProgram } from './program.mjs'

const programs = {
  rust: [process.env.CANDIDATE_RUST],
  c: [process.env.CANDIDATE_C],
  python: [process.env.CONTENDER_PYTHON, here('candidate.py')],
  node: [process.execPath, here('candidate.mjs')],
}

const CANDIDATES = FULL ? 5 : 2
const SESSION_MS = 4_000
const PAUSES = Number(process.env.ZKCOORD_TEST_PAUSES ?? (FULL ? 3 : 1))

const kit = new Kit()
let leadership
after(async () => {
  killPrograms()
  // Otherwise it keeps the process alive after a failure.
  await leadership?.close()
  await kit.close()
})

/** Follows the node that leaders write their tokens to. */
class Leadership {
  token = 0n
  writes = 0
  #client
  #counter
  #stopped = false
  #following

  static async follow(hosts) {
    const leadership = new Leadership()
    leadership.#client = await connect(hosts, { sessionTimeout: 30_000 })
    leadership.#counter = leadership.#client.counter('/leader', { format: 'text' })
    await leadership.#counter.set(0n)
    leadership.#following = leadership.#follow()
    return leadership
  }

  async #follow() {
    while (!this.#stopped) {
      const now = await this.#counter.versioned({ timeout: 1_000 }).catch(() => undefined)
      if (now) {
        assert(now.value >= this.token, `two leaders: ${this.token} wrote after ${now.value}`)
        this.token = now.value
        this.writes = now.version
      }
      await sleep(20)
    }
  }

  /** Waits until a leader has written whose token is larger than `token`. Returns the milliseconds that it took. */
  async newLeader(token) {
    const start = performance.now()
    await eventually(() => this.token > token, `a leader after the token ${token}`)
    return performance.now() - start
  }

  /** Waits until the leader has written a few times more. */
  async leads() {
    const { writes } = this
    await eventually(() => this.writes >= writes + 5, `the leader with the token ${this.token} writes`)
  }

  /** May be called again. */
  async close() {
    this.#stopped = true
    await this.#following
    await this.#client.close()
  }
}

test('candidates in four languages elect a new leader whenever a lease ends', { timeout: 600_000 }, async () => {
  const zookeeper = await kit.zookeeper({ tickMs: 250 })
  leadership = await Leadership.follow(zookeeper.hosts)
  const children = []
  for (const program of Object.values(programs)) {
    children.push(await startProgram([...program, zookeeper.hosts, String(CANDIDATES)], 'ready', CANDIDATES))
  }
  await leadership.newLeader(0n)
  const took = []
  for (let number = 0; number < PAUSES; number++) {
    await leadership.leads()
    const { token } = leadership
    await zookeeper.pause(0)
    // From just above 5/8 of the session timeout, when leases end, to just below all of it, when sessions would.
    await sleep((SESSION_MS * (21 + ((number * 7) % 11))) / 32)
    await zookeeper.resume(0)
    took.push(Math.round(await leadership.newLeader(token)))
  }
  for (const { child } of children) child.stdin.end()
  for (const { child, ended } of children) assert.deepEqual(await ended, [0, null], child.spawnfile)
  const { writes } = leadership
  await leadership.close()
  assert.deepEqual((await zookeeper.observer.children('/election')) ?? [], [])
  took.sort((a, b) => a - b)
  const [least, median, most] = [took.at(0), took.at(took.length >> 1), took.at(-1)]
  console.log(
    `${PAUSES} pauses, ${writes} writes; a new leader after ${least} to ${most} ms, half of them within ${median} ms`,
  )
})
