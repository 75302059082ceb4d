/**
 * The status of a message on a broker without timelines. Consumer offsets show only that a message
 * is still waiting: one that they have passed may be in flight, in retry or a dead letter.
 */
import type { GroupOutcome } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { consumerGroupConnections, consumerGroupProgress } from '../queries/consumer-groups.ts'
import type { MessageFacts } from '../queries/messages.ts'
import { type Broker, respondingAddress } from '../queries/queries.ts'
import { consumerGroupsOfTopic } from '../queries/topic-consumer-groups.ts'
import { holdOf } from './message-search.ts'

export async function outcomesByOffsets(
  admin: Admin,
  message: MessageFacts,
  broker: Broker,
): Promise<Omit<GroupOutcome, 'blockedBy'>[]> {
  const { topic, tags, queueId, queueOffset } = message
  const address = respondingAddress(broker)
  if (address === undefined || holdOf(message) !== undefined) return []
  const outcomes: GroupOutcome[] = []
  for (const group of await consumerGroupsOfTopic(admin, address, topic)) {
    const connections = await consumerGroupConnections(admin, [address], group)
    const { queues } = await consumerGroupProgress(admin, [broker], group, topic)
    const queue = queues.find((one) => one.topic === topic && one.queueId === queueId)
    const filters = connections?.subscriptions.filter((one) => one.topic === topic) ?? []
    const known = { group, consumeType: connections && (connections.consumeType ?? '') }
    if (connections?.messageModel === 'BROADCASTING') {
      outcomes.push({ ...known, status: 'UNKNOWN', reason: 'BROADCASTING' })
    } else if ((queue?.consumerOffset ?? 0) <= queueOffset) {
      outcomes.push({ ...known, status: 'WAITING' })
    } else if (filters.length > 0 && !filters.some((one) => hasTag(one, tags))) {
      outcomes.push({ ...known, status: 'FILTERED' })
    } else outcomes.push({ ...known, status: 'UNKNOWN', reason: 'UNSUPPORTED' })
  }
  return outcomes
}

/** Only tag filters are evaluated; every message counts as matching an SQL92 filter. */
function hasTag(
  { expression, expressionType }: { expression: string; expressionType: string },
  tags: string | undefined,
): boolean {
  if (expressionType !== 'TAG' || expression === '' || expression === '*') return true
  return expression.split('||').some((tag) => tag.trim() === tags)
}
