/**
 * Writes retries and dead letters. Invariant: a copy follows the records that create its topic and
 * give it the history of its source.
 */
import { dlqTopicOf, retryTopicOf, TopicPerm } from '@ringledger/protocol'
import { defaultTopicConfig, type TopicConfig } from '@ringledger/store/state'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import type { Needs } from '../context/context.ts'
import type { OnChange } from '../context/state-changes.ts'
import { isTopicReady, prepareTopic, type RetryHistoryContext } from '../topics/retry-history.ts'
import { pairsNamed } from '../topics/retry-users.ts'

export interface RetryTarget {
  readonly group: string
  /** It may not exist yet. */
  readonly topic: string
  readonly queueId: number
  /** The topic in which the consumer group first got the message. Undefined for a dead letter. */
  readonly source?: string | undefined
  /** The consumer group, if the name of its POP retry topic does not tell it. */
  readonly owner?: string | undefined
}

export function pullTarget(group: string, source: string | undefined, queueId = 0): RetryTarget {
  return { group, topic: retryTopicOf(group), queueId, source }
}

export function popTarget(group: string, source: string | undefined, topic: string): RetryTarget {
  const owner = pairsNamed(topic).some((pair) => pair.group !== group) ? group : undefined
  return { group, topic, queueId: 0, source, owner }
}

export function deadLetterTarget(group: string): RetryTarget {
  return { group, topic: dlqTopicOf(group), queueId: 0 }
}

export function newTopicOf({ topic }: RetryTarget, queueCount = 1): TopicConfig {
  return defaultTopicConfig(topic, queueCount, TopicPerm.READ_WRITE)
}

/** True: copies may be appended now. Otherwise it calls back once, perhaps at once. */
export function prepareTarget(
  context: RetryHistoryContext,
  target: RetryTarget,
  onDone: OnChange,
): boolean {
  const fresh = newTopicOf(target)
  if (isTopicReady(context, fresh, target.source)) return true
  const rejection = prepareTopic(context, fresh, target.source, onDone)
  if (rejection !== undefined) onDone(rejection)
  return false
}

/** Commits all of the copies, which lie back to back, or none. Calls back once, perhaps at once. */
export function appendRetries(
  { port, topics }: Needs<'port' | 'topics'>,
  { topic, queueId }: Pick<RetryTarget, 'topic' | 'queueId'>,
  copies: Buffer,
  onDone: (result: AppendResult) => void,
): void {
  const slot = topics.slotOf(topic, queueId)
  if (slot < 0) onDone({ ok: false, code: 'CLOSED' })
  else if (!port.appendAsOne(slot, copies, onDone)) onDone({ ok: false, code: 'BUSY' })
}

/** The same on a disk that rejects copies. If leadership moves, the first ones may commit alone. */
export const appendRetriesForRetention: typeof appendRetries = (
  context,
  target,
  copies,
  onDone,
) => {
  const slot = context.topics.slotOf(target.topic, target.queueId)
  const onAll = (results: readonly AppendResult[]): void => {
    onDone(results.find(({ ok }) => !ok) ?? (results.at(-1) as AppendResult))
  }
  if (slot < 0) onDone({ ok: false, code: 'CLOSED' })
  else if (!context.port.appendBatch(slot, copies, onAll, 'retention'))
    onDone({ ok: false, code: 'BUSY' })
}
