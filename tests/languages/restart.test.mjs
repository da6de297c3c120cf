// Restarts the server under holders that do not look at their guards meanwhile.
//
// A holder (`restart/`) gets the server's address and a path. It acquires that lock, prints `locked`, and works until its
// standard input ends, without looking at its guard. With a third argument, it checks the guard before and after that.

import assert from 'node:assert/strict'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'zkcoord'

import { Kit } from '../kit/node/testkit.mjs'
import { here, killPrograms, startProgram } from './program.mjs'

const programs = {
  c: [process.env.RESTART_C],
  cpp: [process.env.RESTART_CPP],
  rust: [process.env.RESTART_RUST],
  python: [process.env.CONTENDER_PYTHON, here('restart/main.py')],
  asyncio: [process.env.CONTENDER_PYTHON, here('restart/main_aio.py')],
  node: [process.execPath, here('restart/main.mjs'), 'mutex'],
  weblocks: [process.execPath, here('restart/main.mjs'), 'locks'],
}

/** The default, which the programs use. */
const SESSION_TIMEOUT = 10_000

const kit = new Kit()
after(async () => {
  killPrograms()
  await kit.close()
})

/** Starts a holder. Returns a function that ends its work, checks its exit code, and returns its stderr. */
async function hold(program, hosts, path, ...options) {
  const { child, ended } = await startProgram([...program, hosts, path, ...options], 'locked', 1, 'pipe')
  const stderr = text(child.stderr)
  return async (code = 0) => {
    child.stdin.end()
    assert.deepEqual(await ended, [code, null], await stderr)
    return stderr
  }
}

test('holders that do not look at their guards during a restart', async (context) => {
  const zookeeper = await kit.zookeeper()
  const { hosts, observer } = zookeeper
  const holders = []
  for (const [name, program] of Object.entries(programs)) {
    const [path, lostPath] = [`/restart/${name}`, `/restart/lost-${name}`]
    const [finish, finishLost] = await Promise.all([path, lostPath].map((it) => hold(program, hosts, it)))
    const [node] = await observer.children(lostPath)
    await zookeeper.expire((await observer.exists(`${lostPath}/${node}`)).ephemeralOwner)
    const finishChecking = await hold(program, hosts, `${path}-checks`, 'checks')
    holders.push({ name, path, finish, finishLost, finishChecking })
  }

  await zookeeper.kill(0)
  await sleep(SESSION_TIMEOUT * 0.7)
  await zookeeper.startNode(0)
  await zookeeper.waitReady()
  // By then each client has reconnected, or its session has expired.
  await sleep(SESSION_TIMEOUT)

  const rival = await connect(hosts)
  context.after(() => rival.close())
  for (const { name, path, finish, finishLost, finishChecking } of holders) {
    await context.test(`${name} keeps its lock through a restart`, async () => {
      const lock = name === 'weblocks' ? rival.rwLock(path).write : rival.mutex(path)
      assert.equal(await lock.tryAcquire({ timeout: 30_000 }), null)
      assert.equal(await finish(), '')
      await lock.run(() => {}, { timeout: 30_000 })
    })
    await context.test(`${name} goes on after a restart between two checks`, async () => {
      assert.equal(await finishChecking(), '')
    })
    await context.test(`${name} reports that its session has expired`, async () => {
      // These free the guard without a release, so no call can fail.
      if (['c', 'cpp', 'rust'].includes(name)) {
        assert.match(await finishLost(), /^zkcoord: lock \/restart\/lost-\S+: lost while in use.*\n$/)
      } else assert.match(await finishLost(1), /LockLost.*lost before its release: the session is over/)
    })
  }
})
