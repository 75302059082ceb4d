/**
 * Works out which messages a corrupt entry has, and accounts for them once it is given up. The
 * entry cannot be trusted, so the consume queues tell. Invariant: each consumer group that had not
 * consumed such a message counts it once.
 */
import { ENTRY_HEADER_BYTES, MAX_INNER_BATCH } from '@ringledger/protocol'
import { findOldestReadable } from '@ringledger/store'
import type { HistoryRecord, HistoryTopic } from '@ringledger/store/state'
import { applied } from '../../common/context/change-responses.ts'
import { loaded, type Steps } from '../../common/context/sliced-requests.ts'
import { recover } from '../../common/messages/queue-reader.ts'
import type { Needs } from '../context.ts'

export type LossContext = Needs<'changes' | 'clock' | 'consuming' | 'role' | 'store'>

interface LostMessages {
  readonly topic: string
  readonly queueId: number
  readonly fromOffset: number
  readonly toOffset: number
  /** The consumer groups that have not consumed them, each with the first one that it lacks. */
  readonly waiting: readonly (readonly [group: string, offset: number])[]
}

export interface EntryLoss {
  readonly position: number
  /** Otherwise nothing is known about its content. */
  readonly isDispatched: boolean
  readonly queues: readonly LostMessages[]
}

export function* lossAt(context: LossContext, position: number): Steps<EntryLoss> {
  const { store, consuming } = context
  const physicalOffset = position + ENTRY_HEADER_BYTES
  const isDispatched = position < store.dispatchedPosition
  const all: [string, number][] = []
  const queues: LostMessages[] = []
  store.queues.forEachEnd((topic, queueId) => all.push([topic, queueId]))
  for (const [topic, queueId] of all) {
    yield
    const [fromOffset, toOffset] = yield* loaded(context, (): [number, number] => {
      const queue = store.queues.find(topic, queueId)
      const from = queue === undefined ? 0 : findOldestReadable(queue, position)
      let to = from
      queue?.read(from, MAX_INNER_BATCH, (queueOffset, unitOffset) => {
        if (unitOffset === physicalOffset) to = queueOffset + 1
        return unitOffset === physicalOffset
      })
      return [from, to]
    })
    if (fromOffset === toOffset) continue
    const waiting = consuming.waitingFor(topic, queueId, [fromOffset, toOffset])
    queues.push({ topic, queueId, fromOffset, toOffset, waiting })
  }
  return { position, isDispatched, queues }
}

/** Whether a consumer group must count the loss, or a history must get a gap. */
export function needsRecord(context: LossContext, loss: EntryLoss): boolean {
  const isAwaited = loss.queues.some(({ waiting }) => waiting.length > 0)
  return isAwaited || historiesLackingGap(context, loss).length > 0
}

function historiesLackingGap(context: LossContext, loss: EntryLoss): HistoryTopic[] {
  return [...context.store.state.history.topics.values()].filter(({ name, hasGap }) => {
    return !hasGap && (!loss.isDispatched || loss.queues.some(({ topic }) => topic === name))
  })
}

/** Readers of a history wait at an offset that no pack has, unless its topic has a gap. */
export function* recordGaps(context: LossContext, loss: EntryLoss): Steps {
  const rows = historiesLackingGap(context, loss)
  const records = rows.map(({ name: topic, id }): HistoryRecord => {
    return { kind: 'tierTopic', topic, id, firstOffsets: [], firstPacks: [], hasGap: true }
  })
  yield* applied(records, (record) => record, context)
}

/** Call it when the tombstone is in the log. */
export function* dropUnits(context: LossContext, { queues }: EntryLoss): Steps {
  for (const { topic, queueId, fromOffset, toOffset } of queues) {
    for (let offset = fromOffset; offset < toOffset; offset++) {
      recover(context, { topic, queueId, queueOffset: offset })
      yield
    }
  }
}

/** They count as expired. So do those below a queue's first offset, without any record. */
export function countEntryLoss(context: LossContext, { queues }: EntryLoss): void {
  const { store } = context
  for (const { topic, queueId, toOffset, waiting } of queues) {
    const minOffset = store.reads.blocking('first offset', () =>
      store.queues.minOffset(topic, queueId),
    )
    for (const [group, offset] of waiting) {
      const expired = Math.max(0, toOffset - Math.max(offset, minOffset))
      context.consuming.countExpired(topic, group, expired)
    }
  }
}
