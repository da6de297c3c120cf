// Clients, and everything made from them, belong to the thread that connected. A copy in another thread would be a plain object
// without methods, and a copied guard would guard nothing.

import { inspect } from 'node:util'

import { withoutBigints } from './json.js'

/**
 * Makes every attempt to clone an object or to send it to a worker fail with an explanation. Everything else that reads all
 * properties works: the object is shown, and written as JSON, with its enumerable properties and `facts`.
 *
 * @internal
 */
export function bindToThread(object: object, facts?: object): void {
  // Assign where possible, because each `defineProperty` is a call into the runtime, for every guard.
  const bound = object as Bound
  bound.thread = REFUSAL
  bound.toJSON = toJSON
  if (!(inspect.custom in object)) {
    const home: object = object.constructor === Object ? object : Object.getPrototypeOf(object)
    Object.defineProperty(home, inspect.custom, { value: show })
  }
  if (facts) Object.defineProperty(object, FACTS, { value: facts })
}

const FACTS = Symbol('facts')

type Bound = Record<string, unknown> & { [FACTS]?: object }

// structuredClone and postMessage throw a DataCloneError that quotes the first symbol among the enumerable properties.
const REFUSAL = Symbol(
  'an object of zkcoord cannot be copied or sent to another thread, where it would protect nothing: ' +
    'call connect() in the worker, or send the token',
)

/** An enumerable property, so that a copy such as `{ ...guard, host }` has it too, for which JSON would fail with its token. */
function toJSON(this: Bound): object {
  return withoutBigints(factsOf(this))
}

function show(this: Bound, _depth: number, options: object): string {
  const shown = inspect(factsOf(this), options)
  return this.constructor === Object ? shown : `${this.constructor.name} ${shown}`
}

// Reading a guard's signal counts as listening for its loss, which logging the guard must not.
const HIDDEN = ['thread', 'toJSON', 'signal']

function factsOf(object: Bound): object {
  const shown = Object.keys(object).filter((name) => !HIDDEN.includes(name))
  return { ...object[FACTS], ...Object.fromEntries(shown.map((name) => [name, object[name]])) }
}
