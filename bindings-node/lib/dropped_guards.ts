// Warns of a guard that the collector finds unreleased. Its lock stays held, because its code may still be running.

import type { Guard as NativeGuard } from '../native.cjs'

/** The places that have been warned of. */
const warned = new Set<string>()

/**
 * The unreleased guards, each with its native guard. The collector may never run in an idle process.
 *
 * @internal
 */
export const unreleased: FinalizationRegistry<NativeGuard> = new FinalizationRegistry((native) => {
  const site = native.noteDropped()?.split(' < ')[0]
  if (site === undefined || warned.has(site)) return
  warned.add(site)
  const effect = 'was never released, so the lock stays held until the client closes'
  const origin = site && `; it was acquired at ${site}`
  process.emitWarning(
    `the guard of lock ${native.node} ${effect}${origin}; use run(), or release it in a finally block`,
    { type: 'ZkcoordWarning', code: 'ZKCOORD_GUARD_DROPPED' },
  )
})
