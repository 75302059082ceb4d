/**
 * Recognizes the topics whose order depends on their list of queues. Producers choose a queue by
 * hashing a key into that list, so a broker group that joins or leaves moves keys.
 */
import { asJsonObject, optionalTextMember, SENDS_PAUSED } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { type Broker, leaderOf } from '../queries/queries.ts'
import { statusAt } from '../queries/replica-states.ts'
import { listed } from './progress.ts'
import { mappedTopicsAt, orderTable, type Topic, topicsAt } from './tables.ts'

export interface Topics {
  /** By broker group. */
  readonly tables: ReadonlyMap<Broker, ReadonlyMap<string, Topic>>
  /** The name servers' `orderTopicConf` by topic. */
  readonly order: ReadonlyMap<string, string>
  readonly ordered: ReadonlySet<string>
  /** Their queues cannot move at all. */
  readonly static: ReadonlySet<string>
}

/** A topic is ordered if any of the broker groups shows a sign of that. */
export async function topicsOf(admin: Admin, brokers: readonly Broker[]): Promise<Topics> {
  const order = await orderTable(admin)
  const tables = new Map<Broker, ReadonlyMap<string, Topic>>()
  const ordered = new Set(order.keys())
  const fixed = new Set<string>()
  for (const broker of brokers) {
    const table = await topicsAt(admin, leaderOf(broker), brokers)
    tables.set(broker, table)
    for (const topic of table.values()) if (isMarked(topic)) ordered.add(topic.topicName)
    const known = await keyedTopicsAt(admin, leaderOf(broker))
    for (const name of known?.consumedInOrder ?? []) ordered.add(name)
    for (const name of known?.static ?? (await mappedTopicsAt(admin, leaderOf(broker))))
      fixed.add(name)
  }
  return { tables, order, ordered: ordered.difference(fixed), static: fixed }
}

/** Undefined for Apache's brokers, which cannot pause sends either. */
export async function keyedTopicsAt(
  admin: Admin,
  address: string,
): Promise<{ consumedInOrder: readonly string[]; static: readonly string[] } | undefined> {
  const status = await statusAt(admin, address, undefined, { withKeyedTopics: 'true' })
  if (!status.has('orderlyTopics')) return undefined
  return {
    consumedInOrder: status.require('orderlyTopics'),
    static: status.require('staticTopics'),
  }
}

function isMarked(topic: Topic): boolean {
  const type = attributeOf(topic, 'message.type')
  const isPaused = attributeOf(topic, SENDS_PAUSED) !== undefined
  return topic.order === true || type === 'FIFO' || type === 'LITE' || isPaused
}

export function attributeOf(topic: Topic, name: string): string | undefined {
  return optionalTextMember(asJsonObject(topic.attributes ?? {}, 'attributes'), name)
}

/** What a command says before it changes anything. */
export function keyMoves(unordered: readonly string[], ordered: readonly string[]): string[] {
  const lines: string[] = []
  if (unordered.length > 0) {
    lines.push(
      `keys move to other queues at once in ${listed(unordered, 'topic')}. If one of them needs its order per key, it must be marked first: mqadmin updateTopic with --order true`,
    )
  }
  if (ordered.length > 0) {
    lines.push(
      `keys move in order in ${listed(ordered, 'ordered topic')}. Their sends fail until the backlog is consumed and all clients have refreshed their routes; if this command is interrupted, they fail until it is repeated`,
    )
  }
  return lines
}
