// Listeners do not outlive their client.

import assert from 'node:assert/strict'

import { endsWith, run } from './process.js'
import { scenario, TIMEOUT } from './support.js'

scenario('a closed client is collected although its listeners refer to it', async ({ hosts }) => {
  const program = `
    import { setTimeout } from 'node:timers/promises'
    const states = []
    const ways = {
      state: (own) => own.onState(() => states.push(own.state)),
      leader: (own) => own.election('/leader').onChange(() => own),
      member: async (own) => (await own.group('/group').join('a')).onChange(() => own),
      late: (own) => own.close().then(() => own.onState(() => own)),
    }
    const kept = new Set(Object.keys(ways))
    globalThis.collected = new FinalizationRegistry((way) => kept.delete(way))
    await Promise.all(Object.entries(ways).map(async ([way, listen]) => {
      const own = await connect(hosts)
      collected.register(own, way)
      await listen(own)
      await own.close()
    }))
    for (const end = Date.now() + ${TIMEOUT}; kept.size > 0 && Date.now() < end; gc()) await setTimeout(20)
    console.log(states.at(-1), [...kept])`
  assert.deepEqual(await run(hosts, program, '--expose-gc').ended, endsWith('closed []\n'))
})
