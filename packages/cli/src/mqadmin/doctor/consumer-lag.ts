/**
 * Measures each consumer group's backlog, the age of its oldest message, and its consumer count.
 */
import {
  asJsonObject,
  type MessageQueue,
  parseJsonBody,
  parseLenientJson,
  RequestCode,
} from '@ringledger/protocol'
import type { Admin } from '../admin.ts'
import { consumerGroupConnections } from '../consumer-groups.ts'
import { inParallel } from '../parallel.ts'
import { pull } from '../pulls.ts'
import type { ConsumerGroupFacts, NodeFacts } from './facts.ts'
import { orNothing } from './or-nothing.ts'

const MAX_CONCURRENT_REQUESTS = 16
/** Only this many consumer groups, those with the largest backlogs, are examined in detail. */
const MAX_GROUPS = 200
/** The oldest message is searched for in this many queues, those with the largest backlogs. */
const MAX_QUEUES = 8

interface WaitingQueue {
  readonly queue: MessageQueue
  readonly messages: number
  readonly consumerOffset: number
}

interface WaitingGroup {
  readonly node: NodeFacts
  readonly group: string
  readonly messages: number
  readonly queues: readonly WaitingQueue[]
}

/** Keyed by broker and consumer group; only consumer groups with a backlog. */
type Waiting = ReadonlyMap<string, WaitingGroup>

export async function backlogsOf(admin: Admin, leaders: readonly NodeFacts[]): Promise<Waiting> {
  const waiting = new Map<string, WaitingGroup>()
  for (const node of leaders) {
    const code = RequestCode.GET_BROKER_CONSUME_STATS
    const response = await orNothing(
      admin.invokeBroker(node.address, { code, ext: { isOrder: 'false', withLag: true } }),
    )
    if (response === undefined) continue
    const { consumeStatsList } = asJsonObject(
      parseJsonBody(response.body),
      'the consume statistics',
    )
    for (const entry of Array.isArray(consumeStatsList) ? consumeStatsList : []) {
      for (const [group, stats] of Object.entries(asJsonObject(entry, 'a consumer group'))) {
        const queues = Array.isArray(stats) ? stats.flatMap(waitingQueues) : []
        const messages = queues.reduce((sum, queue) => sum + queue.messages, 0)
        if (messages > 0) waiting.set(`${node.broker}@${group}`, { node, group, messages, queues })
      }
    }
  }
  return waiting
}

function waitingQueues(stats: unknown): WaitingQueue[] {
  const table = asJsonObject(asJsonObject(stats, 'a topic').offsetTable ?? {}, 'offsetTable')
  return Object.entries(table)
    .map(([key, value]) => {
      const offsets = asJsonObject(value, 'a queue')
      const consumerOffset = Math.max(0, Number(offsets.consumerOffset))
      const lag = asJsonObject(offsets.lag ?? {}, 'the lag')
      const messages = Number(lag.messages ?? Number(offsets.brokerOffset) - consumerOffset)
      return { queue: parseLenientJson(key) as MessageQueue, messages, consumerOffset }
    })
    .filter(({ messages }) => messages > 0)
    .sort((left, right) => right.messages - left.messages)
}

/** `before` and `after` are two samples, taken a moment apart. */
export async function consumerGroupFacts(
  admin: Admin,
  leaders: readonly NodeFacts[],
  before: Waiting,
  after: Waiting,
): Promise<ConsumerGroupFacts[]> {
  const addresses = leaders.map(({ address }) => address)
  const longest = [...after].sort(([, left], [, right]) => right.messages - left.messages)
  return inParallel(
    longest.slice(0, MAX_GROUPS),
    MAX_CONCURRENT_REQUESTS,
    async ([key, waiting]) => {
      const { node, group, messages } = waiting
      const connections = await orNothing(consumerGroupConnections(admin, addresses, group))
      return {
        broker: node.broker,
        group,
        waiting: before.get(key)?.messages ?? 0,
        waitingLater: messages,
        oldestMs: await oldestMs(admin, waiting),
        members: connections?.members.length ?? 0,
      }
    },
  )
}

/** The age of the oldest unconsumed message; undefined if it cannot be read. */
async function oldestMs(
  admin: Admin,
  { node: { address }, queues }: WaitingGroup,
): Promise<number | undefined> {
  const storedMs: number[] = []
  for (const { queue, consumerOffset } of queues.slice(0, MAX_QUEUES)) {
    const place = { ...queue, address }
    let pulled = await orNothing(pull(admin, place, consumerOffset, 1))
    // Retention has deleted the message at the consumer offset.
    if (pulled !== undefined && pulled.next > consumerOffset && pulled.messages.length === 0) {
      pulled = await orNothing(pull(admin, place, pulled.next, 1))
    }
    for (const { storeTimestamp } of pulled?.messages ?? []) storedMs.push(storeTimestamp)
  }
  return storedMs.length === 0 ? undefined : Date.now() - Math.min(...storedMs)
}
