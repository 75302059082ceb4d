/** Message tracking: whether each consumer group of a topic has consumed a given message. */
import type { Admin } from './admin.ts'
import { consumerGroupConnections, consumerGroupProgress } from './consumer-groups.ts'
import { type MessageFacts, messageFields } from './messages.ts'
import { type Broker, findRoute, respondingAddress } from './queries.ts'
import { consumerGroupsOfTopic } from './topic-consumer-groups.ts'
import { columns, type Section } from './view.ts'

/** The names are those of RocketMQ's `TrackType`. */
type ReadState = 'CONSUMED' | 'CONSUMED_BUT_FILTERED' | 'NOT_CONSUME_YET' | 'NOT_ONLINE' | 'PULL'

interface Reader {
  readonly group: string
  readonly state: ReadState
}

export type TrackedMessage = MessageFacts & { readonly readers: readonly Reader[] }

/** The message, with its consumption state in each consumer group of its topic. */
export async function tracked(admin: Admin, message: MessageFacts): Promise<TrackedMessage> {
  const brokers = (await findRoute(admin, message.topic))?.brokers ?? []
  const home = brokers.find(({ addresses }) => [...addresses.values()].includes(message.storeHost))
  const broker = home ?? (brokers.length === 1 ? brokers[0] : undefined)
  const address = broker === undefined ? undefined : respondingAddress(broker)
  if (broker === undefined || address === undefined) return { ...message, readers: [] }
  const readers: Reader[] = []
  for (const group of await consumerGroupsOfTopic(admin, address, message.topic)) {
    readers.push({ group, state: await stateOf(admin, message, broker, address, group) })
  }
  return { ...message, readers }
}

async function stateOf(
  admin: Admin,
  { topic, tags, queueId, queueOffset }: MessageFacts,
  broker: Broker,
  address: string,
  group: string,
): Promise<ReadState> {
  const connections = await consumerGroupConnections(admin, [address], group)
  const { queues } = await consumerGroupProgress(admin, [broker], group, topic)
  const queue = queues.find((one) => one.topic === topic && one.queueId === queueId)
  if (queue !== undefined && queue.consumerOffset > queueOffset) {
    const expressions = connections?.subscriptions.filter((one) => one.topic === topic) ?? []
    const isWanted = expressions.length === 0 || expressions.some((one) => hasTag(one, tags))
    return isWanted ? 'CONSUMED' : 'CONSUMED_BUT_FILTERED'
  }
  if (connections === undefined) return 'NOT_ONLINE'
  return connections.consumeType === 'CONSUME_ACTIVELY' ? 'PULL' : 'NOT_CONSUME_YET'
}

/** Only tag filters are evaluated; every message counts as matching an SQL92 filter. */
function hasTag(
  { expression, expressionType }: { expression: string; expressionType: string },
  tags: string | undefined,
): boolean {
  if (expressionType !== 'TAG' || expression === '' || expression === '*') return true
  return expression.split('||').some((tag) => tag.trim() === tags)
}

/** All fields of a message, followed by its state in each consumer group. */
export function trackedSections(message: TrackedMessage): Section[] {
  return [
    { kind: 'fields', fields: messageFields(message) },
    {
      kind: 'table',
      columns: columns('Consumer group', 'Status'),
      rows: message.readers.map(({ group, state }) => [group, state]),
      empty: `no consumer group reads ${message.topic}`,
    },
  ]
}
