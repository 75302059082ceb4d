/**
 * Admin requests for the store: statistics (315). GET_BROKER_HA_STATUS (907) does not apply to
 * Raft, and gets an error that explains why.
 */

import { jsonBody, RequestCode, ResponseCode, requireExt } from '@ringledger/protocol'
import { RequestError } from '../../common/context/request.ts'
import { StatName, type StatWindow, WHOLE_BROKER } from '../../common/stats/stats.ts'
import type { AnyHandler, Handler, Needs, SlicedHandler } from '../context.ts'

const handleHaStatus: Handler<'role'> = ({ code }, { role }) => {
  const { role: ownRole, term, leaderId } = role
  throw new RequestError(
    ResponseCode.REQUEST_CODE_NOT_SUPPORTED,
    ` request type ${code} not supported: the log is replicated by Raft, not by ` +
      `master-slave replication; this replica is ${ownRole} in term ${term}, and the leader ` +
      `is ${leaderId || 'unknown'}`,
  )
}

export const handleStats: SlicedHandler<'clock' | 'putCounts' | 'settings' | 'stats'> = function* (
  { ext },
  context,
) {
  const name = requireExt(ext, 'statsName')
  const key = requireExt(ext, 'statsKey')
  yield* context.putCounts.refresh()
  const nowMs = context.clock.monotonicMs()
  const view = context.stats.view(name, ownKey(name, key, context), nowMs)
  if (view === undefined) {
    throw new RequestError(ResponseCode.SYSTEM_ERROR, `The stats <${name}> not exist`)
  }
  return {
    code: ResponseCode.SUCCESS,
    body: jsonBody({
      statsDay: statsItem(view.day),
      statsHour: statsItem(view.hour),
      statsMinute: statsItem(view.minute),
    }),
  }
}

/** The tools query broker-wide counters under the cluster's name. */
function ownKey(name: string, key: string, { settings }: Needs<'settings'>): string {
  const isWhole = name === StatName.BROKER_PUT_NUMS || name === StatName.BROKER_GET_NUMS
  return isWhole && key === settings.brokerClusterName ? WHOLE_BROKER : key
}

function statsItem({ avgpt, sum, tps }: StatWindow): object {
  return { avgpt, sum, tps }
}

export const ADMIN_STORE_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map<number, AnyHandler>([
  [RequestCode.GET_BROKER_HA_STATUS, handleHaStatus],
  [RequestCode.VIEW_BROKER_STATS_DATA, handleStats],
])
