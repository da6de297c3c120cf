// A rolling deploy of five shard workers with default settings, whose batches are longer than the grace period.
//
// A worker (`deploy/main*`) gets the server's address, the path of a log, the number of shards and the length of a batch. It prints
// `ready`, appends `begin|end PID SHARD NUMBER` around each batch, stores a checkpoint after it, and leaves on SIGTERM.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'

import { Kit } from '../kit/node/testkit.mjs'
import { eventually, here, killPrograms, startProgram } from './program.mjs'

const programs = {
  python: [process.env.CONTENDER_PYTHON, here('deploy/main.py')],
  asyncio: [process.env.CONTENDER_PYTHON, here('deploy/main_aio.py')],
  node: [process.execPath, here('deploy/main.mjs')],
  cpp: [process.env.DEPLOY_CPP],
}
const [WORKERS, SHARDS, BATCH_MS] = [5, 12, 7_000]

const kit = new Kit()
const folder = mkdtempSync(join(tmpdir(), 'zkcoord-deploy-'))
const zookeeper = await kit.zookeeper()
after(async () => {
  killPrograms()
  await kit.close()
  rmSync(folder, { recursive: true })
})

async function deploy(language) {
  const log = join(folder, language)
  writeFileSync(log, '')
  const events = () => Array.from(readFileSync(log, 'utf8').matchAll(/^(\w+) (\d+) (\d+) (\d+)\n/gm))
  await zookeeper.observer.create(`/${language}`)
  await zookeeper.observer.create(`/${language}/positions`)
  for (let shard = 0; shard < SHARDS; shard++) await zookeeper.observer.create(`/${language}/positions/${shard}`, '0')

  async function start() {
    const command = [...programs[language], `${zookeeper.hosts}/${language}`, log, SHARDS, BATCH_MS]
    const worker = await startProgram(command, 'ready', 1, 'ignore')
    await eventually(() => events().some(([, , pid]) => Number(pid) === worker.child.pid), 'a new worker works', 100)
    return worker
  }
  async function stop({ child, ended }) {
    child.kill('SIGTERM')
    assert.deepEqual(await ended, [0, null])
  }

  const workers = await Promise.all(Array.from({ length: WORKERS }, start))
  for (let round = 0; round < WORKERS; round++) {
    const [successor] = await Promise.all([start(), stop(workers.shift())])
    workers.push(successor)
  }
  await Promise.all(workers.map(stop))

  // Each batch of a shard ends before the next begins, and has the next number.
  let moves = 0
  for (let shard = 0; shard < SHARDS; shard++) {
    const own = events().filter((event) => Number(event[3]) === shard)
    const expected = own.map((_, index) => `${index % 2 ? 'end' : 'begin'} ${(index >> 1) + 1}`)
    const seen = own.map(([, kind, , , number]) => `${kind} ${number}`)
    assert.deepEqual(seen, expected, `shard ${shard}`)
    assert.equal(own.at(-1)[1], 'end')
    moves += own.filter(([, , pid], index) => index > 0 && pid !== own[index - 1][2]).length
  }
  assert(moves >= SHARDS, `only ${moves} moves`)
  console.log(`${language}: ${events().length / 2} batches and ${moves} moves`)
}

describe('a deploy repeats no batch, and no shard has two owners', { concurrency: true }, () => {
  for (const language of Object.keys(programs)) test(language, { timeout: 600_000 }, () => deploy(language))
})
