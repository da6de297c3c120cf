// Warns of an `await using` block that has run a job although its turn was skipped.

/** The skipped turns that the program has not read, with the calls that asked for them. */
const unexamined = new WeakMap<object, { stack?: string }>()
const reportedPlaces = new Set<string | undefined>()

/**
 * Watches a skipped turn until the program reads one of these properties.
 *
 * @internal
 */
export function watchTurn<T extends object>(turn: T, names: (keyof T)[], call: { stack?: string }): void {
  unexamined.set(turn, call)
  for (const name of names) {
    const value = turn[name]
    const get = () => {
      unexamined.delete(turn)
      return value
    }
    Object.defineProperty(turn, name, { get })
  }
}

/**
 * Warns if the turn was skipped and never read, once for each place in the program.
 *
 * @internal
 */
export function warnIfIgnored(turn: object): void {
  const call = unexamined.get(turn)
  if (!call) return
  const [, place] = String(call.stack).split('\n')
  if (reportedPlaces.has(place)) return
  reportedPlaces.add(place)
  const message =
    'A block ended without examining its turn, although the job is done or running elsewhere. ' +
    'Do the work only `if (turn.guard)`, or use run(fn).'
  process.emitWarning(message, { type: 'ZkcoordWarning', code: 'ZKCOORD_TURN_IGNORED', detail: place })
}
