// Works on whichever of two GPUs is free first. See docs/everyday.md.

import { fileURLToPath } from 'node:url'
import { connect } from 'zkcoord'

export async function runOnAny(client, paths, work, timeout) {
  const waits = paths.map(() => new AbortController())
  let first
  const runs = paths.map((path, index) => {
    const claim = (guard) => {
      first ??= index
      if (first !== index) return // releases a second grant
      for (const wait of waits) if (wait !== waits[index]) wait.abort() // leaves that queue
      return work(path, guard)
    }
    return client.mutex(path).run(claim, { signal: waits[index].signal, timeout })
  })
  await Promise.allSettled(runs)
  return runs[first ?? 0]
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const client = await connect(process.env.ZKCOORD_HOSTS ?? 'localhost:2181')
  await runOnAny(client, ['/gpus/0', '/gpus/1'], (path) => console.log('training on', path), 3_600_000)
  await client.close()
}
