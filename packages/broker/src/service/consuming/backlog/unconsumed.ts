/**
 * Finds the stored messages that someone has yet to consume, before an operator deletes any. It
 * includes the queues that no consumer group reads. Invariant: in doubt, a message is unconsumed.
 */
import {
  isReaderName,
  isSystemTopic,
  publicNameOf,
  ResponseCode,
  SystemTopic,
  topicsOfNames,
} from '@ringledger/protocol'
import type { OffsetRange } from '@ringledger/store/state'
import { requireServing } from '../../common/context/change-responses.ts'
import { RequestError } from '../../common/context/request.ts'
import { loaded, type Steps } from '../../common/context/sliced-requests.ts'
import { type QueueView, queuesOf } from '../../common/context/store-view.ts'
import type { TermScope } from '../../common/context/term.ts'
import { isLiteParent, namesIn } from '../../common/topics/lite-names.ts'
import type { ConsumingContext } from '../context.ts'
import { nextOffset, oldestUnconsumed, openPopsIn } from './consumer-lag.ts'
import { isKeptFor } from './kept.ts'
import { consumedTopics, knownGroups, readersOf } from './sources.ts'

const READABLE_SYSTEM_TOPICS: ReadonlySet<string> = new Set([
  SystemTopic.TRACE,
  SystemTopic.BENCHMARK,
  SystemTopic.TRANS_CHECK_MAX_TIME,
])

/** One reader's unconsumed messages in one queue. */
export interface Backlog {
  readonly queue: QueueView
  /** As operators know it: for a lite topic, its parent. */
  readonly topic: string
  /** Empty if no consumer group reads the queue. */
  readonly group: string
  readonly oldestOffset: number
  /** Retention keeps the messages from here on, without hidden ones. Undefined if it keeps none. */
  readonly keptOffset: number | undefined
  /** The unconsumed messages below this queue offset. */
  countBelow(offset: number): number
}

/** `visit` may read, so it must be safe to abort at any read and to repeat. @throws RequestError */
export function* forEachBacklog(
  context: ConsumingContext,
  isWanted: (topic: string) => boolean,
  visit: (backlog: Backlog) => void,
  { skipsUnread }: { skipsUnread: boolean } = { skipsUnread: false },
): Steps {
  const { queues, state } = context.store
  const { scope } = context.role
  requireKnownPops(context, scope)
  const visited = new Set<string>()
  function* visitTopic(name: string, group: string, isForeign = false): Steps {
    visited.add(name)
    yield
    // Retention itself keeps what is pending in the broker's own queues.
    if (isSystemTopic(name) && !READABLE_SYSTEM_TOPICS.has(name)) return
    if (!isWanted(namesIn(name)?.parent ?? name)) return
    const ofTopic = queuesOf(queues, name)
    for (const queue of ofTopic) {
      if (queue.maxOffset === 0) continue
      yield* loaded(context, () => {
        const backlog = queue.deleted ? undefined : backlogOf(context, queue, group, isForeign)
        if (backlog !== undefined) visit(backlog)
      })
      yield
    }
  }
  // Offsets without a consumer group count too: they were cloned or kept for a later one.
  const groups = yield* knownGroups(context)
  for (const { group } of state.derived.readerPairs) groups.add(group)
  for (const group of groups) {
    for (const { sources } of yield* consumedTopics(context, group)) {
      for (const { name, kind } of sources) yield* visitTopic(name, group, kind === 'foreign')
    }
  }
  const names: string[] = []
  if (!skipsUnread) {
    queues.forEachEnd((name, _queueId, maxOffset) => {
      if (maxOffset > 0) names.push(name)
    })
  }
  for (const name of names) {
    if (visited.has(name) || needsNoReader(context, name)) yield
    else yield* visitTopic(name, '')
  }
  requireKnownPops(context, scope)
}

/** Only a leader knows which popped messages are not acknowledged. */
export function requireKnownPops(context: ConsumingContext, scope: TermScope): void {
  requireServing(context)
  if (!scope.isOver && context.openWork().pop.checkpoints !== undefined) return
  const remark = 'this leader is still replaying the pops of its predecessor'
  throw new RequestError(ResponseCode.SERVICE_NOT_AVAILABLE, remark)
}

function needsNoReader({ settings, store }: ConsumingContext, name: string): boolean {
  return (
    name === SystemTopic.TRACE ||
    isLiteParent(store.state.topics.get(name)) ||
    topicsOfNames(settings.brokerClusterName, settings.brokerName).includes(name)
  )
}

function backlogOf(
  context: ConsumingContext,
  queue: QueueView,
  group: string,
  isForeign: boolean,
): Backlog | undefined {
  const { topic: name, queueId, minOffset, maxOffset } = queue
  const isTracked = group !== '' && !context.consumers.of(group).keepsOwnOffsets
  const oldestOffset = isTracked ? oldestUnconsumed(context, queue, group) : minOffset
  if (oldestOffset === undefined || oldestOffset >= maxOffset) return undefined
  const next = isTracked ? nextOffset(context, queue, group) : minOffset
  const countBelow = (offset: number): number => {
    // The offsets of its consumer group follow the slowest reader, and so count the same messages.
    if (isReaderName(group)) return 0
    const end = Math.min(offset, next)
    const popped = openPopsIn(context, { topic: name, group, queueId }, oldestOffset, end)
    return popped + context.offsets.missed.unfinishedIn(queue, group, next, offset)
  }
  const isKept = isTracked && !isForeign && isKeptFor(context, queue, group)
  const keptOffset = isKept ? Math.max(oldestOffset, minOffset) : undefined
  const topic = namesIn(name)?.parent ?? name
  return { queue, topic, group: publicNameOf(group), oldestOffset, keptOffset, countBelow }
}

/** The consumer groups that have not consumed these messages, each with the first that it lacks. */
export function waitingFor(
  context: ConsumingContext,
  topic: string,
  queueId: number,
  [fromOffset, toOffset]: OffsetRange,
): (readonly [group: string, offset: number])[] {
  const { offsets } = context
  return [...readersOf(context, topic)]
    .map((group) => {
      const next = Math.max(fromOffset, offsets.firstUnconsumed(topic, group, queueId))
      const isPopped = openPopsIn(context, { topic, group, queueId }, fromOffset, toOffset) > 0
      const isFinished = offsets.missed.windowOf({ topic, group, queueId })?.isFinished(next)
      return [group, isPopped ? fromOffset : isFinished ? toOffset : next] as const
    })
    .filter(([, offset]) => offset < toOffset)
}
