/** How many messages wait for each consumer group, for how long, and who could take them. */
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
import type { BrokerGroupFacts, NodeFacts } from './facts.ts'
import { orNothing } from './or-nothing.ts'

const QUESTIONS_AT_ONCE = 16
/** Groups with the longest backlogs that are looked at one by one. */
const MAX_GROUPS = 200
/** Queues of a group, those with most messages first, in which the oldest is looked for. */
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

/** By broker and group; only groups for which something waits. */
type Waiting = ReadonlyMap<string, WaitingGroup>

export async function waitingOf(admin: Admin, leaders: readonly NodeFacts[]): Promise<Waiting> {
  const waiting = new Map<string, WaitingGroup>()
  for (const node of leaders) {
    const code = RequestCode.GET_BROKER_CONSUME_STATS
    const response = await orNothing(
      admin.askBroker(node.address, { code, ext: { isOrder: 'false' } }),
    )
    if (response === undefined) continue
    const { consumeStatsList } = asJsonObject(
      parseJsonBody(response.body),
      'the consume statistics',
    )
    for (const entry of Array.isArray(consumeStatsList) ? consumeStatsList : []) {
      for (const [group, stats] of Object.entries(asJsonObject(entry, 'a group'))) {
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
      const messages = Number(offsets.brokerOffset) - consumerOffset
      return { queue: parseLenientJson(key) as MessageQueue, messages, consumerOffset }
    })
    .filter(({ messages }) => messages > 0)
    .sort((left, right) => right.messages - left.messages)
}

/** `before`: the same a moment ago. */
export async function groupsOf(
  admin: Admin,
  leaders: readonly NodeFacts[],
  before: Waiting,
  after: Waiting,
): Promise<BrokerGroupFacts[]> {
  const addresses = leaders.map(({ address }) => address)
  const longest = [...after].sort(([, left], [, right]) => right.messages - left.messages)
  return inParallel(longest.slice(0, MAX_GROUPS), QUESTIONS_AT_ONCE, async ([key, waiting]) => {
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
  })
}

/** For how long the oldest message waits; undefined: it cannot be read. */
async function oldestMs(
  admin: Admin,
  { node: { address }, queues }: WaitingGroup,
): Promise<number | undefined> {
  const storedMs: number[] = []
  for (const { queue, consumerOffset } of queues.slice(0, MAX_QUEUES)) {
    const place = { ...queue, address }
    let pulled = await orNothing(pull(admin, place, consumerOffset, 1))
    // What it did not read in time is deleted.
    if (pulled !== undefined && pulled.next > consumerOffset && pulled.messages.length === 0) {
      pulled = await orNothing(pull(admin, place, pulled.next, 1))
    }
    for (const { storeTimestamp } of pulled?.messages ?? []) storedMs.push(storeTimestamp)
  }
  return storedMs.length === 0 ? undefined : Date.now() - Math.min(...storedMs)
}
