// Requests with an AsyncLocalStorage each share a mutex that is handed over, and a third of them are aborted.
// The others must hold it one at a time, in the order of their calls, and each in its own context.

import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { randomUUID } from 'node:crypto'
import { setImmediate as nextTurn } from 'node:timers/promises'

import { connect } from 'zkcoord'

await using client = await connect(process.env.ZKCOORD_HOSTS)
const mutex = client.mutex(`/request-context-${randomUUID()}`, { handoff: 8 })
const storage = new AsyncLocalStorage()
const numbers = Array.from({ length: 90 }, (_, number) => number)
const controllers = numbers.map(() => new AbortController())
const isAborted = (number) => number % 3 === 1
const steps = []

async function work() {
  const number = storage.getStore()
  steps.push(number)
  if (isAborted(number + 1)) controllers[number + 1].abort()
  await nextTurn()
  steps.push(storage.getStore())
}

async function handle(number) {
  const running = mutex.run(work, { signal: controllers[number].signal })
  await (isAborted(number) ? assert.rejects(running, { name: 'AbortError' }) : running)
  assert.equal(storage.getStore(), number)
}

await Promise.all(numbers.map((number) => storage.run(number, handle, number)))
assert.deepEqual(
  steps,
  numbers.flatMap((number) => (isAborted(number) ? [] : [number, number])),
)
await mutex.run(() => {}, { timeout: 10_000 })
