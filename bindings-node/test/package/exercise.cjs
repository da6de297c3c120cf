// The test of the packed package, for both ways of loading it.
'use strict'

const assert = require('node:assert/strict')

exports.exercise = async ({ connect, AcquireTimeoutError, ZkcoordError }) => {
  const client = await connect(process.env.ZKCOORD_HOSTS)
  const mutex = client.mutex('/package/lock')
  const guard = await mutex.acquire({ timeout: 5_000 })
  await assert.rejects(mutex.acquire({ timeout: 10 }), (error) => {
    return error instanceof AcquireTimeoutError && error instanceof ZkcoordError
  })
  await guard.release()
  const brief = await mutex.acquire({ maxHold: 50 })
  // A listener does not keep the process alive.
  const alive = setInterval(() => {}, 1_000)
  if (!brief.signal.aborted) await new Promise((resolve) => brief.signal.addEventListener('abort', resolve))
  clearInterval(alive)
  const counter = client.counter(`/package/counter-${client.sessionId}`)
  assert.deepEqual(await Promise.all([counter.add(), counter.add(), counter.add()]).then((values) => values.sort()), [
    1n,
    2n,
    3n,
  ])
  assert.equal(await client.locks.request('package', ({ name }) => name), 'package')
  await client.close()
}
