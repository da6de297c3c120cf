// Deposits by work that starts inside a `run`. ../sharing.test.mjs describes the output.

import { once } from 'node:events'
import { createServer, connect as open } from 'node:net'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'zkcoord'

const DEPOSITS = 4
const client = await connect(process.argv[2])
const LOCKS = {
  mutex: (path) => client.mutex(path),
  write: (path) => client.rwLock(path).write,
  semaphore: (path) => client.semaphore(path, { permits: 1 }),
  multi: (path) => client.multiMutex([path, `${path}-2`]),
  reentrant: (path) => client.reentrantMutex(path),
}

const WAYS = {
  promises: (enclose, lock, deposit) =>
    enclose(() => Promise.all(Array.from({ length: DEPOSITS }, () => lock.run(deposit)))),

  /** Two messages arrive before the `run` that has opened their socket returns, and the others afterwards. */
  async 'socket handlers'(enclose, lock, deposit) {
    const broker = createServer(async (peer) => {
      for (let count = 0; count < DEPOSITS; count++) await sleep(50, peer.write('deposit\n'))
      peer.end()
    })
    await once(broker.listen(0, '127.0.0.1'), 'listening')
    const handlers = []
    const handle = async () => {
      const guard = await lock.acquire()
      await deposit().finally(guard.release)
    }
    const { ended } = await enclose(async () => {
      const messages = createInterface(open(broker.address().port, '127.0.0.1'))
      const ended = once(messages, 'close')
      messages.on('line', () => handlers.push(handle()))
      while (handlers.length < 2) await once(messages, 'line')
      return { ended }
    })
    await ended
    await Promise.all(handlers)
    broker.close()
  },
}

for (const [name, way] of Object.entries(WAYS)) {
  for (const [kind, make] of Object.entries(LOCKS)) {
    const lock = make(`/node/${name}/${kind}`)
    // The lock's own `run` where that can be nested.
    const outer = kind === 'reentrant' ? lock : client.reentrantMutex('/node/tenant')
    let [balance, deposits] = [0, 0]
    const deposit = async () => {
      balance = await sleep(200, balance + 1)
      deposits++
    }
    await way((fn) => outer.run(fn), lock, deposit)
    console.log([name, kind, deposits, balance].join())
  }
}
await client.close()
