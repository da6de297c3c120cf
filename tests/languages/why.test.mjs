// `zkcoord why` follows a ring of programs in all languages, and names the line of each.
//
// A member (`why/main.*`) gets the servers and two paths. It acquires the first at the line marked "here", prints `held`, reads a
// line, and waits for the second.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { after, test } from 'node:test'
import { promisify } from 'node:util'

import { Kit } from '../kit/node/testkit.mjs'
import { eventually, here, killPrograms, startProgram } from './program.mjs'

const PYTHON = process.env.CONTENDER_PYTHON
const commands = {
  py: [PYTHON, here('why/main.py')],
  mjs: [process.execPath, here('why/main.mjs')],
  rs: [process.env.WHY_RUST],
  c: [process.env.WHY_C],
  cpp: [process.env.WHY_CPP],
}

const kit = new Kit()
const { hosts } = await kit.zookeeper()
after(async () => {
  killPrograms()
  await kit.close()
})

async function why(path) {
  const { stdout } = await promisify(execFile)(PYTHON, ['-m', 'zkcoord', 'why', '--json', '--hosts', hosts, path])
  return JSON.parse(stdout)
}

function marked(language) {
  const lines = readFileSync(here(`why/main.${language}`), 'utf8').split('\n')
  return `main.${language}:${lines.findIndex((line) => /(#|\/\/|\/\*) here/.test(line)) + 1}`
}

// Only a block in Python shows that its guard stays with the code that waits.
for (const [verdict, ring] of [
  ['deadlock', ['py', 'py', 'py']],
  ['cycle', ['mjs', 'cpp']],
  ['cycle', ['py', 'mjs', 'rs', 'c', 'cpp']],
]) {
  test(`a ring of ${ring.join(', ')} is a ${verdict}`, async () => {
    const paths = ring.map((_, index) => `/${ring.join('-')}/${index}`)
    const start = (language, index) =>
      startProgram([...commands[language], hosts, paths[index], paths[(index + 1) % ring.length]], 'held')
    const members = await Promise.all(ring.map(start))
    for (const { child } of members) child.stdin.write('\n')
    const report = await eventually(async () => {
      const found = await why(paths[0])
      return found.deadlock.length + found.cycle.length > 0 && found
    }, 'the ring is found')
    assert.deepEqual({ deadlock: report.deadlock, cycle: report.cycle }, { deadlock: [], cycle: [], [verdict]: paths })
    for (const [index, language] of ring.entries()) {
      const { site } = report.locks.find(({ path }) => path === paths[index]).holders[0].holds[0]
      assert.equal(site.split(' ')[0].split('/').at(-1), marked(language))
    }
  })
}
