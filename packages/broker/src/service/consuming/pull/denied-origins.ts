/**
 * Rejects a pull or a pop that has found a message of a denied topic in another topic. Skipping the
 * message would lose it for the consumer group.
 */
import { decodeMessage } from '@ringledger/protocol'
import { orWhenCorrupt } from '@ringledger/store'
import type { QueueMessages } from '../../../shared/pop/popped.ts'
import { authorize, originNeed, type RequestOrigin } from '../../common/context/authorize.ts'
import { holdsOthers, UNKNOWN_ORIGIN } from '../../common/context/holding-topics.ts'
import type { Caller, Ticket } from '../../common/context/request.ts'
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
  if (scan.count === 0 || !mayFindDenied(pull.topic, caller, ticket, context)) return
  const origins = new Set<string>()
  for (let at = 0; at < scan.count; at++) {
    const fetched = scan.history?.messageAt(scan.queueOffsets[at] as number)
    const message = fetched
      ? orWhenCorrupt(undefined, () => decodeMessage(fetched, 0))
      : messageAt(context, scan.physicalOffsets[at] as number)
    // The delivery reports an unreadable message, and has it repaired.
    if (message !== undefined) for (const origin of originsOf(message)) origins.add(origin)
  }
  context.store.reads.abortIfMissed()
  authorizeOrigins(origins, { code: ticket.code, ticket, caller }, context)
}

/** Call it before the checkpoints. @throws RequestError */
export function authorizePopped(
  topic: string,
  queues: readonly QueueMessages[],
  caller: Caller | undefined,
  ticket: Ticket,
  context: Needs<'access' | 'store'>,
): void {
  if (queues.length === 0 || !mayFindDenied(topic, caller, ticket, context)) return
  const origins = new Set<string>()
  for (const { bytes, ranges = [] } of queues) {
    for (let at = 0; at < bytes.length;) {
      const message = decodeMessage(bytes, at)
      for (const origin of originsOf(message)) origins.add(origin)
      at += message.totalSize
    }
    // Messages that are not copied yet are in memory.
    for (let at = 0; at < ranges.length; at += 2) {
      const message = messageAt(context, ranges[at] as number)
      for (const origin of message ? originsOf(message) : [UNKNOWN_ORIGIN]) origins.add(origin)
    }
  }
  authorizeOrigins(origins, { code: ticket.code, ticket, caller }, context)
}

function mayFindDenied(
  topic: string,
  caller: Caller | undefined,
  { code }: Ticket,
  { access }: Needs<'access'>,
): boolean {
  if (access === undefined || !holdsOthers(topic)) return false
  return !access.gate.allows(caller, code, originNeed(UNKNOWN_ORIGIN, ['Sub']))
}

function authorizeOrigins(
  origins: ReadonlySet<string>,
  request: RequestOrigin,
  context: Needs<'access'>,
): void {
  for (const origin of origins) authorize(request, originNeed(origin, ['Sub']), context)
}
