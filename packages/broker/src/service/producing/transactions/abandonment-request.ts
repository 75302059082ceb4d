/** ABANDON_TRANSACTIONS: an operator gives up waiting for a retired producer group. */

import type { AbandonmentPage, MessageView } from '@ringledger/protocol'
import {
  extLong,
  jsonBody,
  PropertyName,
  ResponseCode,
  requireExt,
  SystemTopic,
} from '@ringledger/protocol'
import { confirmLeadership, requireServing } from '../../common/context/change-responses.ts'
import { changeError } from '../../common/context/failures.ts'
import { Join } from '../../common/context/join.ts'
import {
  type BrokerRequest,
  invalid,
  RequestError,
  type Response,
  SUCCESS,
} from '../../common/context/request.ts'
import { callback, loaded, type Steps } from '../../common/context/sliced-requests.ts'
import type { ChangeFailure } from '../../common/context/state-changes.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import type { ProducingContext } from '../context.ts'
import { hasAbandonedTopic } from './abandoned.ts'
import type { CheckBack } from './check-back.ts'
import { halfAt, MAX_BYTES_AT_ONCE } from './check-requests.ts'
import type { TransactionCompletions } from './completions.ts'
import type { OutcomeLog } from './outcome-log.ts'

const PAGE_MESSAGES = 256

interface Leading {
  readonly checkBack: CheckBack
  readonly completions: TransactionCompletions
  readonly outcomes: OutcomeLog
}

/** Abandons one page of a producer group's open transactions. @throws RequestError */
export function* abandonTransactions(
  { ext }: BrokerRequest,
  context: ProducingContext,
  leading: Leading | undefined,
): Steps<Response> {
  requireServing(context)
  const { scope } = context.role
  const group = requireExt(ext, 'producerGroup')
  if (!leading?.outcomes.isRead) {
    const remark = 'this leader is still replaying the outcomes of transactions; try again'
    throw new RequestError(ResponseCode.SYSTEM_BUSY, remark)
  }
  if ((context.producers.of(group)?.size ?? 0) > 0) {
    throw invalid(`a producer of ${group} is connected, and is asked for the outcomes`)
  }
  const { checkBack, completions, outcomes } = leading
  const endOffset = context.store.queues.maxOffset(SystemTopic.TRANS_HALF, 0)
  let nextOffset = outcomes.table.nextOpen(extLong(ext, 'fromOffset', 0), endOffset)
  if (nextOffset < endOffset) {
    const failure = yield* callback<ChangeFailure>((done) => {
      if (hasAbandonedTopic(context, done)) done(undefined)
    })
    if (failure !== undefined) throw changeError(failure)
  }
  let wake = (): void => {}
  const writes = new Join<Error>(0, () => wake())
  let count = 0
  let sizeBytes = 0
  const read = (): MessageView | undefined => {
    const half = halfAt(context, nextOffset)
    if (half?.properties.get(PropertyName.PRODUCER_GROUP) !== group) return undefined
    completions.preload(half)
    return half
  }
  // In the same turn as the reads, so that abandoning finds what they have loaded.
  const use = (half: MessageView | undefined): void => {
    if (half === undefined || scope.isOver || !checkBack.mayAbandon(half)) return
    writes.add()
    checkBack.abandon(half, "at an operator's request", (failure) => writes.done(failure))
    count += 1
    sizeBytes += half.totalSize
  }
  for (let seen = 0; seen < PAGE_MESSAGES && sizeBytes < MAX_BYTES_AT_ONCE; seen++) {
    if (nextOffset >= endOffset || !completions.hasCapacity) break
    yield* loaded(context, read, use)
    nextOffset = outcomes.table.nextOpen(nextOffset + 1, endOffset)
    yield
  }
  if (writes.count > 0) yield* callback<void>((done) => (wake = done))
  if (writes.failure !== undefined) throw writes.failure
  if (scope.isOver) throw appendFailure('LEADERSHIP_LOST')
  // The list that the operator reads next must have them.
  yield* confirmLeadership(context)
  const page: AbandonmentPage = { count, nextOffset, endOffset }
  return { ...SUCCESS, body: jsonBody(page) }
}
