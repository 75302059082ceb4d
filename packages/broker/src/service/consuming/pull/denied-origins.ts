/**
 * Rejects a pull that has found a message of a denied topic in another topic. Skipping the message
 * would lose it for the consumer group.
 */
import { decodeMessage } from '@ringledger/protocol'
import { orWhenCorrupt } from '@ringledger/store'
import { authorize, originNeed } from '../../common/context/authorize.ts'
import { holdsOthers, UNKNOWN_ORIGIN } from '../../common/context/holding-topics.ts'
import type { Ticket } from '../../common/context/request.ts'
import { originsOf } from '../../common/messages/origin-topics.ts'
import type { Needs } from '../context.ts'
import { messageAt } from '../groups/retry-owners.ts'
import type { PullScan } from '../scan/pull-scan.ts'
import type { CheckedPull } from './pull-request.ts'

/** Runs as an attempt. @throws RequestError */
export function authorizeFound(
  scan: PullScan,
  { pull, caller }: CheckedPull,
  ticket: Ticket,
  context: Needs<'access' | 'store'>,
): void {
  const { access, store } = context
  if (access === undefined || scan.count === 0 || !holdsOthers(pull.topic)) return
  const { code } = ticket
  if (access.gate.allows(caller, code, originNeed(UNKNOWN_ORIGIN, ['Sub']))) return
  const origins = new Set<string>()
  for (let at = 0; at < scan.count; at++) {
    const fetched = scan.history?.messageAt(scan.queueOffsets[at] as number)
    const message = fetched
      ? orWhenCorrupt(undefined, () => decodeMessage(fetched, 0))
      : messageAt(context, scan.physicalOffsets[at] as number)
    // The delivery reports an unreadable message, and has it repaired.
    if (message !== undefined) for (const origin of originsOf(message)) origins.add(origin)
  }
  store.reads.abortIfMissed()
  for (const origin of origins) {
    authorize({ code, ticket, caller }, originNeed(origin, ['Sub']), context)
  }
}
