/** GIVE_UP_MESSAGES. Invariant: a message is reported as given up only after that has committed. */

import type { StuckMessage, StuckMessageReport } from '@ringledger/protocol'
import { jsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import { requireServing } from '../../common/context/change-responses.ts'
import { RequestError } from '../../common/context/request.ts'
import { callback } from '../../common/context/sliced-requests.ts'
import type { AnyHandler, SlicedHandler } from '../context.ts'

/** Without `ids`, it only lists. */
const giveUpMessages: SlicedHandler<'role' | 'stuck'> = function* ({ ext }, context) {
  requireServing(context)
  const { stuck } = context
  const ids = new Set(ext.ids ? ext.ids.split(',') : [])
  const givenUp =
    ids.size === 0 ? [] : yield* callback<StuckMessage[]>((done) => stuck.giveUp(ids, done))
  if (givenUp.length < ids.size) {
    throw new RequestError(
      ResponseCode.SERVICE_NOT_AVAILABLE,
      `only ${givenUp.length} of ${ids.size} messages are known to be given up: list them again, and give up the oldest first`,
    )
  }
  const report: StuckMessageReport = { givenUp, stuck: stuck.list(), isComplete: stuck.isComplete }
  return { code: ResponseCode.SUCCESS, body: jsonBody(report) }
}

export const ADMIN_STUCK_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map([
  [RequestCode.GIVE_UP_MESSAGES, giveUpMessages],
])
