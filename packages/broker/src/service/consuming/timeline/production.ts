/**
 * The part of a timeline before consumer groups see the message: its timer, delay or transaction.
 * Invariant: an outcome without a record of its own, such as a rollback, is reported only if the
 * search was complete.
 */

import type { MessageStatus, Outcome, TimelineEvent, UnknownReason } from '@ringledger/protocol'
import { MessageSysFlag, PropertyName, SystemTopic, transactionType } from '@ringledger/protocol'
import { doneOffsetOfMark, isCarried, isDeduplicated, isWaitingMark } from '@ringledger/store/state'
import type { Needs } from '../context.ts'
import { type Copies, type Copy, isRecall } from './copies.ts'

export interface LoggedEvent extends TimelineEvent {
  readonly physicalOffset: number
}

/** Whether a copy in a holding topic still waits there; undefined if that is not known yet. */
export function isPending(
  { openWork, store }: Needs<'openWork' | 'store'>,
  { topic, queueId, queueOffset, isQueued, preparedTransactionOffset }: Copy,
): boolean | undefined {
  if (!isQueued) return false
  switch (topic) {
    case SystemTopic.TIMER:
      return isWaitingMark(preparedTransactionOffset) && !store.timers.isDone(queueOffset)
    case SystemTopic.SCHEDULE:
      return queueOffset >= store.state.delayOffset(queueId + 1)
    case SystemTopic.TRANS_HALF:
      return openWork().transactions.isOpen(queueOffset)
    default:
      return false
  }
}

const PENDING: Readonly<Record<string, MessageStatus>> = {
  [SystemTopic.TIMER]: 'TIMER_PENDING',
  [SystemTopic.SCHEDULE]: 'DELAY_PENDING',
  [SystemTopic.TRANS_HALF]: 'TRANSACTION_OPEN',
}

/** `origin`: the copies in the topic and in the holding topics. Undefined if none can exist. */
export function messageOutcome(
  { store }: Needs<'store'>,
  topic: string,
  { copies, doubt }: Copies,
  pending: ReadonlyMap<Copy, boolean | undefined>,
): Outcome<MessageStatus> | undefined {
  // One copy proves a status, but the events of another may be missing.
  const gap = doubt === 'UNREADABLE' && { reason: doubt }
  if (copies.some((copy) => copy.topic === topic)) return { status: 'STORED', ...gap }
  const waiting = copies.find((copy) => pending.get(copy) === true)
  if (waiting !== undefined) {
    const waitsIn = isCarried(waiting) ? SystemTopic.SCHEDULE : waiting.topic
    return { status: PENDING[waitsIn] as MessageStatus, dueMs: dueMsOf(waiting), ...gap }
  }
  if (doubt !== undefined) return unknown(doubt)
  const last = copies.findLast(({ properties }) => !isRecall(properties))
  if (last === undefined) return undefined
  if (!last.isQueued) return unknown('REMOVED')
  if (copies.some((copy) => pending.get(copy) === undefined)) return unknown('CHANGING')
  if (copies.some((copy) => recalls(copy, last))) return { status: 'RECALLED' }
  if (copies.some((copy) => copy.topic === SystemTopic.TRANS_CHECK_MAX_TIME && copy === last)) {
    return { status: 'ABANDONED' }
  }
  // The commit of a duplicate writes nothing, and retention may have deleted the original.
  const mayBeDuplicate = isDeduplicated(store.state.topics.get(topic)) && store.logFirstPosition > 0
  if (last.topic === SystemTopic.TRANS_HALF && !mayBeDuplicate) return { status: 'ROLLED_BACK' }
  return unknown('NO_SUCCESSOR')
}

export function unknown(reason: UnknownReason): Outcome<'UNKNOWN'> {
  return { status: 'UNKNOWN', reason }
}

/** A recall that found no pending message has no mark. */
function recalls(recall: Copy, timer: Copy): boolean {
  if (timer.topic !== SystemTopic.TIMER || !isRecall(recall.properties)) return false
  return doneOffsetOfMark(recall.preparedTransactionOffset) === timer.queueOffset
}

export function dueMsOf({ topic, tagsCode, isQueued }: Copy): number | undefined {
  const hasTime = topic === SystemTopic.TIMER || topic === SystemTopic.SCHEDULE
  // Units that an older release wrote may have a tag's hash instead.
  return hasTime && isQueued && tagsCode >= 2 ** 32 ? safeTimeMs(tagsCode) : undefined
}

/** A producer chooses these times, and tools would read one beyond 2^53 as a bigint. */
function safeTimeMs(timeMs: number): number {
  return Math.min(Math.max(timeMs, Number.MIN_SAFE_INTEGER), Number.MAX_SAFE_INTEGER)
}

export function productionEvents(topic: string, copies: readonly Copy[]): LoggedEvent[] {
  const events: LoggedEvent[] = []
  const first = copies.find(({ properties }) => !isRecall(properties))
  if (first !== undefined) {
    const { bornTimestampMs, bornHost, properties, physicalOffset } = first
    const timeMs = safeTimeMs(bornTimestampMs)
    const producerGroup = properties.get(PropertyName.PRODUCER_GROUP)
    events.push({ kind: 'SENT', timeMs, physicalOffset, bornHost, producerGroup })
  }
  for (const copy of copies) {
    const { storeTimestampMs: timeMs, physicalOffset, queueId, queueOffset } = copy
    if (copy.topic === topic) {
      if (transactionType(copy.sysFlag) === MessageSysFlag.TRANSACTION_COMMIT_TYPE) {
        events.push({ kind: 'TRANSACTION_COMMITTED', timeMs, physicalOffset })
      }
      events.push({ kind: 'STORED', timeMs, physicalOffset, queueId, queueOffset })
      continue
    }
    const kind = holdKind(copy, copy === first)
    const dueMs = kind === 'RECALLED' ? undefined : dueMsOf(copy)
    if (kind !== undefined) events.push({ kind, timeMs, physicalOffset, dueMs })
  }
  return events
}

function holdKind(copy: Copy, isFirst: boolean): TimelineEvent['kind'] | undefined {
  if (copy.topic === SystemTopic.SCHEDULE) return 'DELAYED'
  if (isCarried(copy)) return isFirst ? 'DELAYED' : undefined
  if (copy.topic === SystemTopic.TRANS_HALF) return 'PREPARED'
  if (copy.topic === SystemTopic.TRANS_CHECK_MAX_TIME) return 'ABANDONED'
  const endsAnother = doneOffsetOfMark(copy.preparedTransactionOffset) >= 0
  if (isRecall(copy.properties)) return endsAnother ? 'RECALLED' : undefined
  // Retention moves pending timer messages to the end of the log.
  return endsAnother && !isFirst ? undefined : 'TIMER_SET'
}
