/**
 * VERIFY_BUCKET polls a verification in the tier thread, and ACCEPT_LOST_PACKS reports what the
 * packs that it has found lost contained. Invariants: a verification changes nothing; readers pass
 * a lost pack only after an operator has confirmed it, and its topics have recorded their gaps.
 */
import { extBool, jsonBody, RequestCode, ResponseCode, requireExt } from '@ringledger/protocol'
import { hasBackup } from '@ringledger/settings'
import { type HistoryRecord, type HistoryTopic, piecesOf } from '@ringledger/store/state'
import { type LostPacks, packRunsOf, type Verified, withoutLost } from '@ringledger/tier/history'
import { applied, requireServing } from '../../common/context/change-responses.ts'
import { type BrokerRequest, invalid, RequestError } from '../../common/context/request.ts'
import type { Steps } from '../../common/context/sliced-requests.ts'
import type { AnyHandler, Needs, SlicedHandler } from '../context.ts'
import { countLoss, type Loss, lossIn } from './losses.ts'
import { lookedUp } from './single-lookup.ts'

const MAX_LISTED = 10_000
/** Of one class, which the table keeps until they expire. */
const MAX_LOST_RANGES = 1_000

type Context = Needs<
  'changes' | 'clock' | 'consuming' | 'offsets' | 'openWork' | 'role' | 'settings' | 'store'
>

function* verified({ ext }: BrokerRequest, context: Context): Steps<Verified> {
  requireServing(context)
  const { history } = context.store.state
  const groupId = context.role.standing?.groupId ?? ''
  if (!hasBackup(context.settings)) {
    throw invalid('the leader has no objectStoreBucket')
  }
  const position = context.openWork().backup.view?.restorablePosition ?? 0
  const needed = () =>
    withoutLost(packRunsOf(history.topics.values(), history.classes), history.classes)
  const result = yield* lookedUp<'verify'>(context, {
    kind: 'verify',
    id: requireExt(ext, 'id'),
    isDeep: extBool(ext, 'deep', false),
    runs: needed(),
    backup: extBool(ext, 'withRestore', false) ? { groupId, position } : undefined,
  })
  // Others have expired since the verification began.
  const runs = needed()
  const isNeeded = ({ classId, firstPack, endPack }: LostPacks): boolean =>
    runs.some(
      (run) => run.classId === classId && run.firstPack < endPack && run.endPack > firstPack,
    )
  return { ...result, lost: result.lost.filter(isNeeded) }
}

const handleVerify: SlicedHandler<keyof Context> = function* (request, context) {
  const { lost, ...rest } = yield* verified(request, context)
  const { backup, history } = context.openWork()
  const uploadProblem = backup.view?.problem || (history.view?.problem ?? '')
  const body = jsonBody({ ...rest, lost: lost.slice(0, MAX_LISTED), uploadProblem })
  return { code: ResponseCode.SUCCESS, body }
}

const handleAccept: SlicedHandler<keyof Context> = function* (request, context) {
  const { isDone, problem, lost } = yield* verified(request, context)
  if (!isDone || problem !== '') {
    const reason = `the verification has not ended on this leader${problem && `: ${problem}`}`
    throw new RequestError(ResponseCode.SYSTEM_ERROR, reason)
  }
  const { history } = context.store.state
  const accepted = history.classes
    .values()
    .reduce((most, one) => Math.max(most, one.lost?.length ?? 0), 0)
  if (accepted + lost.length > MAX_LOST_RANGES) {
    const reason = `the history has more than ${MAX_LOST_RANGES} gaps. Remove tiered.retention.time from its topics, and set it again`
    throw invalid(reason)
  }
  const changed = request.ext.confirm === 'true' && lost.length > 0
  const queues: object[] = []
  const losses: [HistoryTopic, Loss][] = []
  for (const row of [...history.topics.values()]) {
    yield
    losses.push([row, yield* lossIn(context, row, lost)])
    for (const [queueId, ranges] of losses.at(-1)![1]) {
      for (const [fromOffset, toOffset] of ranges)
        queues.push({ topic: row.name, queueId, fromOffset, toOffset })
    }
  }
  if (changed) yield* accept(context, lost, losses)
  const body = jsonBody({
    changed,
    lost,
    queueCount: queues.length,
    queues: queues.slice(0, MAX_LISTED),
  })
  return { code: ResponseCode.SUCCESS, body }
}

function* accept(
  context: Context,
  lost: readonly LostPacks[],
  losses: readonly [HistoryTopic, Loss][],
): Steps {
  // The verification may be hours old.
  const { problem } = yield* lookedUp<'probe'>(context, { kind: 'probe' })
  if (problem !== '') {
    const reason = `nothing was given up, because the bucket does not work now: ${problem}`
    throw new RequestError(ResponseCode.SYSTEM_ERROR, reason)
  }
  for (const [row, loss] of losses) {
    yield* applied([...gapRecords(row, loss)], (record) => record, context)
    // After the records, so that messages below a new first offset are not counted twice.
    if (loss.size > 0) yield* countLoss(context, row.name, loss)
  }
  const records = lost.map(({ classId, firstPack, endPack }): HistoryRecord => {
    return { kind: 'tierClass', classId, cursor: 0, lost: [firstPack, endPack] }
  })
  yield* applied(records, (record) => record, context)
}

/** A loss at the start of a queue only raises its first offset. */
function* gapRecords(
  { name: topic, id, firstOffsets: known }: HistoryTopic,
  loss: Loss,
): Generator<HistoryRecord> {
  const starts: [number, number][] = []
  let hasGap = false
  for (const [queueId, ranges] of loss) {
    for (const [from, to] of ranges) {
      if (from <= (known.get(queueId) ?? 0)) starts.push([queueId, to])
      else hasGap = true
    }
  }
  for (const firstOffsets of piecesOf(starts))
    yield { kind: 'tierTopic', topic, id, firstOffsets, firstPacks: [] }
  if (hasGap) yield { kind: 'tierTopic', topic, id, firstOffsets: [], firstPacks: [], hasGap }
}

export const VERIFY_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map([
  [RequestCode.VERIFY_BUCKET, handleVerify],
  [RequestCode.ACCEPT_LOST_PACKS, handleAccept],
])
