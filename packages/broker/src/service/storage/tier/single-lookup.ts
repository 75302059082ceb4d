/** Lookups whose results no cache keeps. */
import type { LookupKind, LookupRequest } from '@ringledger/tier/history'
import { loaded, type Steps } from '../../common/context/sliced-requests.ts'
import type { Found } from '../../common/history/lookups.ts'
import type { Needs } from '../context.ts'

/** Above the tier thread's own deadline. */
const WAIT_MS = 20_000

let lastSingle = 0

/** For a sliced handler. @throws RequestError */
export function* lookedUp<Kind extends LookupKind>(
  context: Needs<'store'>,
  request: LookupRequest<Kind>,
): Steps<Found<Kind>> {
  let result: Found<Kind> | undefined
  const keep = (found: Found<Kind>): void => {
    result = found
  }
  const lookup = { key: `single ${++lastSingle}`, waitMs: WAIT_MS, request: () => request, keep }
  return yield* loaded(context, () => result ?? context.store.history.lookups.await(lookup))
}
