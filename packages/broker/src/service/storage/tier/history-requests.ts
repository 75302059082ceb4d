/**
 * SKIP_HISTORY and ADOPT_HISTORY, the two decisions about a history that only an operator can make.
 * Invariant: without `confirm=true` they report what they would do, and change nothing.
 */

import { jsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { HistoryRecord } from '@ringledger/store/state'
import { confirmed, requireServing } from '../../common/context/change-responses.ts'
import { invalid, RequestError } from '../../common/context/request.ts'
import type { AnyHandler, SlicedHandler } from '../context.ts'
import { countLoss, type Loss, unpackedBelow } from './losses.ts'

const MAX_LISTED_TOPICS = 100

type Handler = SlicedHandler<
  'changes' | 'clock' | 'consuming' | 'offsets' | 'role' | 'settings' | 'store'
>

/** Retention never deletes the active segment, so its messages may still get into a pack. */
const handleSkip: Handler = function* ({ ext }, context) {
  requireServing(context)
  const { store, settings } = context
  const { history } = store.state
  const { dispatchedPosition } = store
  const position = dispatchedPosition - (dispatchedPosition % settings.mappedFileSizeCommitLog)
  const behind = [...history.topics.values().filter((one) => history.packedToOf(one) < position)]
  const logBytes = Math.max(0, position - history.packedTo)
  const changed = ext.confirm === 'true' && logBytes > 0
  const records: HistoryRecord[] = changed ? [{ kind: 'tierSkip', position }] : []
  const losses: [string, Loss][] = []
  for (const row of changed ? behind : [])
    losses.push([row.name, yield* unpackedBelow(context, row, position)])
  if (ext.confirm === 'true') yield* confirmed(records, (record) => record, context)
  for (const loss of losses) yield* countLoss(context, ...loss)
  const topics = behind.slice(0, MAX_LISTED_TOPICS).map(({ name }) => name)
  const body = jsonBody({ changed, position, logBytes, topicCount: behind.length, topics })
  return { code: ResponseCode.SUCCESS, body }
}

/** Only a group id that wrote packs of this history, so that a typing error deletes nothing. */
const handleAdopt: Handler = function* ({ ext }, context) {
  requireServing(context)
  const { classes, root } = context.store.state.history
  const groupId = context.role.standing?.groupId ?? ''
  if (groupId === '') {
    throw new RequestError(ResponseCode.SERVICE_NOT_AVAILABLE, 'the broker group has no id yet')
  }
  const writerIds = classes.values().flatMap(({ writers }) => writers.map((one) => one.groupId))
  const predecessorIds = [...new Set(writerIds)].filter((id) => id !== groupId)
  const wantedIds = (ext.groupIds ?? '').split(',').filter((id) => id !== '')
  const unknownId = wantedIds.find((id) => !predecessorIds.includes(id))
  if (unknownId !== undefined) {
    const known = predecessorIds.join(', ') || 'none'
    const reason = `${unknownId} is no predecessor with packs; this broker group has ${known}`
    throw invalid(reason)
  }
  const before = root.adopterId === groupId ? root.adoptedIds : []
  const changed = ext.confirm === 'true' && wantedIds.some((id) => !before.includes(id))
  const adoptedIds = changed ? [...new Set([...before, ...wantedIds])] : before
  const records: HistoryRecord[] = [{ kind: 'tierAdopt', adopterId: groupId, adoptedIds }]
  if (ext.confirm === 'true') yield* confirmed(changed ? records : [], (record) => record, context)
  const body = jsonBody({ changed, groupId, predecessorIds, adoptedIds })
  return { code: ResponseCode.SUCCESS, body }
}

export const HISTORY_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map([
  [RequestCode.SKIP_HISTORY, handleSkip],
  [RequestCode.ADOPT_HISTORY, handleAdopt],
])
