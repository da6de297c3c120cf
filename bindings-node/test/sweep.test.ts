// The options and the report of a sweep.

import assert from 'node:assert/strict'

import { InvalidArgumentError, type SweepReport } from 'zkcoord'

import { eventually, scenario, TIMEOUT } from './support.js'

scenario('the options of a sweep arrive', async ({ client }) => {
  const one = await client()
  await one.once('/jobs', { key: 'a' }).run(() => 1)
  assert.equal((await one.sweep('/jobs', { onceOlderThan: 3_600_000, emptyDirectories: false })).deleted, 0)
  const seen: SweepReport[] = []
  const options = { dryRun: true, onceOlderThan: 0, onProgress: (report: SweepReport) => seen.push(report) }
  await eventually(async () => (await one.sweep('/jobs', options)).onceKeys === 1 && seen.length > 0, 'it is counted')
  assert(seen[0]?.dryRun)
  const paths: string[] = []
  await one.sweep('/jobs', { ...options, onPath: (path) => paths.push(path) })
  assert.deepEqual(paths, ['/jobs/key=a'])
  const { examined, ...report } = await one.sweep('/jobs', { onceOlderThan: 0, timeout: TIMEOUT })
  assert(examined > 2)
  const none = { rateLimiters: 0, windowCounters: 0, missKeys: 0, records: 0, stripes: 0, directories: 0, refused: 0 }
  assert.deepEqual(report, { ...none, dryRun: false, deleted: 1, onceKeys: 1 })
  for (const bad of [
    { dryRun: 'no' },
    { onceOlderThan: -1 },
    { emptyDirectories: 1 },
    { onPath: 1 },
    { onProgress: 1 },
    { dry: true },
  ]) {
    await assert.rejects(one.sweep('/', bad as never), InvalidArgumentError)
  }
})
