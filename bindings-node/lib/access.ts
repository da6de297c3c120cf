// The permissions of a client at a path.

import type { Access as NativeAccess, Outcome } from '../native.cjs'
import type { ZkcoordError } from './error.js'
import { toError } from './op.js'

/** The permissions of a client at a path: `null` if the servers permit an action, or else the error that it would fail with. */
export interface Access {
  /** The path, or the nearest existing node above it. The other fields speak of this node. */
  nearest: string
  /** Listing its children. */
  list: ZkcoordError | null
  /** Creating a child. */
  create: ZkcoordError | null
  /** Deleting a child. */
  delete: ZkcoordError | null
  /** Creating a child that is a container, as missing parents are created. */
  container: ZkcoordError | null
  /** The number of the next sequential child: how many children were created so far. */
  nextNumber: number
}

/** @internal */
export function toAccess({ list, create, delete: remove, container, ...rest }: NativeAccess): Access {
  return {
    ...rest,
    list: refusal(list),
    create: refusal(create),
    delete: refusal(remove),
    container: refusal(container),
  }
}

function refusal(outcome: Outcome<void>): ZkcoordError | null {
  return 'value' in outcome ? null : toError(outcome, toAccess)
}
