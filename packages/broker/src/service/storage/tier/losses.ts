/**
 * Works out what missing packs cost each queue, and counts that for its consumer groups.
 * Invariant: a first offset never passes a message that is in an intact pack, or in none yet.
 */
import { findOldestReadable, orWhenCorrupt } from '@ringledger/store'
import { type HistoryTopic, lengthOf, type OffsetRange, unionOf } from '@ringledger/store/state'
import type { TopicExpiry } from '@ringledger/tier'
import { type PackRange, spanRunsOf, withoutLost, withoutPacks } from '@ringledger/tier/history'
import { loaded, type Steps } from '../../common/context/sliced-requests.ts'
import { type QueueView, queuesOf } from '../../common/context/store-view.ts'
import { historyUnavailable } from '../../common/history/lookups.ts'
import type { Needs } from '../context.ts'
import { lookedUp } from './single-lookup.ts'

type Context = Needs<'store'>

/** By queue id. */
export type Loss = Map<number, readonly OffsetRange[]>

/** The offsets of a topic's messages in these packs. @throws RequestError */
export function* lossIn(
  context: Context,
  row: HistoryTopic,
  lost: readonly PackRange[],
): Steps<Loss> {
  const { history } = context.store.state
  const spans = withoutLost(spanRunsOf(row, history.classes), history.classes)
  const intact = withoutPacks(spans, lost)
  const packedTo = history.packedToOf(row)
  // Where intact packs are interrupted, as the number of runs before that place.
  const breaks = new Set(
    spans.flatMap(({ spanId, classId, firstPack, endPack }) =>
      lost
        .filter(
          (one) => one.classId === classId && one.firstPack < endPack && one.endPack > firstPack,
        )
        .map(
          (one) =>
            intact.filter((run) => (run.spanId - spanId || run.firstPack - one.firstPack) < 0)
              .length,
        ),
    ),
  )
  const loss: Loss = new Map()
  for (const queue of breaks.size === 0 ? [] : queuesOf(context.store.queues, row.name)) {
    const { queueId } = queue
    const packedOffset = yield* offsetAt(context, queue, packedTo)
    const ranges: OffsetRange[] = []
    for (const at of breaks) {
      const request = { before: intact.slice(0, at), after: intact.slice(at), queueId }
      const { endOffset, firstOffset } = yield* lookedUp<'edges'>(context, {
        kind: 'edges',
        ...request,
      })
      if (firstOffset === undefined) throw historyUnavailable('a further pack is lost')
      const from = Math.max(endOffset, row.firstOffsets.get(queueId) ?? 0)
      const to = Math.min(firstOffset, packedOffset)
      if (from < to) ranges.push([from, to])
    }
    if (ranges.length > 0) loss.set(queueId, unionOf(ranges))
  }
  return loss
}

/** The offsets of a topic's messages below `position` that are in no pack yet. */
export function* unpackedBelow(context: Context, row: HistoryTopic, position: number): Steps<Loss> {
  const packedTo = context.store.state.history.packedToOf(row)
  const loss: Loss = new Map()
  for (const queue of queuesOf(context.store.queues, row.name)) {
    const from = yield* offsetAt(context, queue, packedTo)
    loss.set(queue.queueId, [[from, yield* offsetAt(context, queue, position)]])
  }
  return loss
}

/** A lost pack cannot tell where its messages end, so those that remain must. @throws RequestError */
export function* withAllFirstOffsets(context: Context, expiry: TopicExpiry): Steps<TopicExpiry> {
  const { history } = context.store.state
  const row = history.topics.get(expiry.name)
  if (row?.id !== expiry.id) return expiry
  const firstPacks = new Map(expiry.firstPacks)
  const spans = spanRunsOf(row, history.classes).map((span) => {
    return { ...span, firstPack: firstPacks.get(span.spanId) ?? span.firstPack }
  })
  const after = withoutLost(spans, history.classes)
  const packedTo = history.packedToOf(row)
  const firstOffsets = new Map(expiry.firstOffsets)
  for (const queue of queuesOf(context.store.queues, row.name)) {
    const { queueId } = queue
    const packedOffset = yield* offsetAt(context, queue, packedTo)
    const { firstOffset } = yield* lookedUp<'edges'>(context, {
      kind: 'edges',
      before: [],
      after,
      queueId,
    })
    // It may be in a later lost pack, and then rises when that one expires.
    if (firstOffset !== undefined) firstOffsets.set(queueId, Math.min(firstOffset, packedOffset))
  }
  return { ...expiry, firstOffsets: [...firstOffsets] }
}

/** The messages that a consumer group has still to reach count as expired. */
export function* countLoss(
  context: Needs<'consuming' | 'offsets' | 'store'>,
  topic: string,
  loss: Loss,
): Steps {
  const { consuming, offsets, store } = context
  for (const group of consuming.readersOf(topic)) {
    let expired = 0
    for (const [queueId, ranges] of loss) {
      const minOffset = yield* loaded(context, () => store.queues.minOffset(topic, queueId))
      const next = Math.max(offsets.query(topic, group, queueId), minOffset)
      expired += lengthOf(ranges.map(([from, to]) => [Math.max(from, next), Math.max(to, next)]))
    }
    consuming.countExpired(topic, group, expired)
    yield
  }
}

/** Of the first message from this log position on. @throws RequestError */
function* offsetAt(context: Context, queue: QueueView, position: number): Steps<number> {
  yield
  return yield* loaded(context, () => {
    const isKept = !queue.deleted && context.store.logFirstPosition <= position
    const offset = isKept ? orWhenCorrupt(-1, () => findOldestReadable(queue, position)) : -1
    if (offset < 0) throw historyUnavailable(`a queue of ${queue.topic} has changed meanwhile`)
    return offset
  })
}
