// The native addon of zkcoord for Node as a contestant: promises that another thread settles, without the classes of the package,
// which check arguments and listen for losses. It shows how much of the package's overhead is that of Node itself.

import native from '../../bindings-node/native.cjs'
import { serve } from './contestant.mjs'

function unwrap(outcome) {
  if ('value' in outcome) return outcome.value
  throw new Error(outcome.message)
}

native.openQueue(
  () => {},
  () => setImmediate(native.endSlice),
)
const options = { sessionTimeout: 10_000, connectTimeout: 10_000, auth: [], acl: 'open', wait: true }
const client = unwrap(await unwrap(native.connect(process.argv[2], options)))

await serve((verb, path) => {
  if (verb !== 'lock') throw new Error(`the addon does not ${verb}`)
  const mutex = unwrap(client.mutex(path, 'curator', 0, 0, {}))
  return async () => {
    const guard = unwrap(await mutex.acquire())
    unwrap(await guard.release())
  }
})
