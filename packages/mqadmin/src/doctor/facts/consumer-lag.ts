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
import { answered, answerOf, type Fact } from '../../client/fact.ts'
import { inParallel } from '../../client/parallel.ts'
import { accountsAt, isLeftUnconsumed } from '../../queries/accounting.ts'
import { blockedKeysAt } from '../../queries/blocked-keys.ts'
import { consumerGroupConnections } from '../../queries/consumer-groups.ts'
import { pull } from '../../queries/pulls.ts'
import { type Metrics, summariesAt } from '../../queries/summaries.ts'
import type { ClusterFacts, ConsumerGroupFacts, NodeFacts } from './facts.ts'
import type { Inquiry } from './inquiry.ts'

const LAG = 'consumer lag'
const MAX_CONCURRENT_REQUESTS = 16
/** Only this many consumer groups, those with the largest backlogs, are examined in detail. */
const MAX_GROUPS = 200
/** The oldest message is searched for in this many queues, those with the largest backlogs. */
const MAX_QUEUES = 8

interface WaitingQueue {
  readonly queue: MessageQueue
  readonly messages: number
  readonly inflight: number
  readonly consumerOffset: number
  /** The store time of the oldest one, also in flight. Apache's brokers do not report it. */
  readonly oldestTimestamp: number | undefined
}

interface WaitingGroup {
  readonly node: NodeFacts
  readonly group: string
  readonly messages: number
  /** Undefined: not requested yet. */
  readonly queues?: readonly WaitingQueue[]
}

/** Keyed by broker and consumer group; only consumer groups with a backlog. */
export type Waiting = ReadonlyMap<string, WaitingGroup>

interface Accounted {
  readonly node: NodeFacts
  readonly group: string
  readonly row: Metrics
}

export interface Backlogs {
  readonly waiting: Waiting
  /** Pending dead letters by consumer group, except those on `withoutSummaries`. */
  readonly deadLetters: ReadonlyMap<string, number>
  /** The consumer groups that pop in order. */
  readonly ordered: ReadonlySet<string>
  /** The consumer groups with any missed, stranded or soon expiring messages. */
  readonly accounted: readonly Accounted[]
  /** Leaders that run Apache RocketMQ. */
  readonly withoutSummaries: readonly NodeFacts[]
}

export async function backlogsOf(
  inquiry: Inquiry,
  leaders: readonly NodeFacts[],
  withAccounting = false,
): Promise<Backlogs> {
  const accounted: Accounted[] = []
  const found: WaitingGroup[][] = []
  const deadLetters = new Map<string, number>()
  const ordered = new Set<string>()
  const withoutSummaries: NodeFacts[] = []
  const request = {
    code: RequestCode.GET_CONSUMER_GROUP_SUMMARIES,
    ext: { withAccounting, withOrder: true },
  }
  const responses = await inParallel(leaders, MAX_CONCURRENT_REQUESTS, async (node) => {
    return {
      node,
      fact: await inquiry.ask(LAG, node.address, (admin) =>
        summariesAt(admin, node.address, request),
      ),
    }
  })
  for (const { node, fact } of responses) {
    if (fact.kind === 'silent') continue
    const summaries = answerOf(fact)
    if (summaries === undefined) {
      if (fact.kind === 'answered') inquiry.skip('missed messages', node.address)
      withoutSummaries.push(node)
      found.push(await backlogsPerQueue(inquiry, node))
      continue
    }
    found.push(
      Array.from(summaries.rows, ([group, { lag = 0 }]) => ({ node, group, messages: lag })),
    )
    for (const [group, row] of summaries.rows) {
      const { deadLetters: count = 0, expired = 0, skipped = 0, unsubscribed = 0 } = row
      if (expired + skipped + unsubscribed + urgencyOf(row) > 0)
        accounted.push({ node, group, row })
      if (row.ordered) ordered.add(group)
      if (count > 0) deadLetters.set(group, (deadLetters.get(group) ?? 0) + count)
    }
  }
  const behind = found.flat().filter(({ messages }) => messages > 0)
  const waiting = new Map(behind.map((one) => [`${one.node.broker}@${one.group}`, one]))
  return { waiting, deadLetters, ordered, accounted, withoutSummaries }
}

function urgencyOf({ stranded = 0, newlyExpired = 0, expiringTopics = 0 }: Metrics): number {
  return stranded + newlyExpired + expiringTopics
}

export async function accountingFacts(
  inquiry: Inquiry,
  { accounted }: Backlogs,
): Promise<Required<Pick<ClusterFacts, 'accounts' | 'missed' | 'unsubscribed'>>> {
  const urgent = accounted
    .filter(({ row }) => urgencyOf(row) + (row.unsubscribed ?? 0) > 0)
    .sort((left, right) => urgencyOf(right.row) - urgencyOf(left.row))
    .slice(0, MAX_GROUPS)
  const accounts = await inParallel(urgent, MAX_CONCURRENT_REQUESTS, async (entry) => {
    const { node, group, row } = entry
    const own = await inquiry.ask('missed messages', node.address, (admin) =>
      accountsAt(admin, node, group),
    )
    return (answerOf(own) ?? []).map((one) => ({ ...one, group, consumers: row.consumers ?? 0 }))
  })
  const missed = accounted
    .map(({ node: { broker }, group, row: { expired = 0, skipped = 0, upperBoundTopics = 0 } }) => {
      return { broker, group, expired, skipped, isUpperBound: upperBoundTopics > 0 }
    })
    .filter(({ expired, skipped }) => expired + skipped > 0)
    .sort((left, right) => right.expired - left.expired || right.skipped - left.skipped)
  return {
    accounts: accounts.flat().filter(({ isSubscribed }) => isSubscribed),
    unsubscribed: accounts.flat().filter(isLeftUnconsumed),
    missed,
  }
}

async function backlogsPerQueue(inquiry: Inquiry, node: NodeFacts): Promise<WaitingGroup[]> {
  const request = { code: RequestCode.GET_BROKER_CONSUME_STATS, ext: { isOrder: 'false' } }
  const response = await inquiry.ask(LAG, node.address, (admin) =>
    admin.invokeBroker(node.address, request),
  )
  if (response.kind !== 'answered') return []
  const { consumeStatsList } = asJsonObject(
    parseJsonBody(response.value.body),
    'the consume statistics',
  )
  return (Array.isArray(consumeStatsList) ? consumeStatsList : []).flatMap((entry) =>
    Object.entries(asJsonObject(entry, 'a consumer group')).map(([group, stats]) => {
      const queues = Array.isArray(stats) ? stats.flatMap(waitingQueues) : []
      return { node, group, queues, messages: queues.reduce((sum, one) => sum + one.messages, 0) }
    }),
  )
}

async function queuesOf(
  inquiry: Inquiry,
  { node, group, queues }: WaitingGroup,
): Promise<
  { queues: readonly WaitingQueue[]; isOrdered?: boolean } & Pick<
    ConsumerGroupFacts,
    'readers' | 'isSqsQueue'
  >
> {
  if (queues !== undefined) return { queues }
  const ext = { consumerGroup: group, withLag: true }
  const request = { code: RequestCode.GET_CONSUME_STATS, ext }
  const response = await inquiry.ask(LAG, node.address, (admin) =>
    admin.invokeBroker(node.address, request),
  )
  if (response.kind !== 'answered') return { queues: [] }
  const stats = asJsonObject(parseJsonBody(response.value.body), 'the consume statistics')
  const { readers } = asJsonObject(stats.derived ?? {}, 'the derived consumer groups')
  return {
    queues: waitingQueues(stats),
    isOrdered: stats.orderLevel !== undefined,
    ...(Array.isArray(readers) && { readers }),
    ...(stats.isSqsQueue === true && { isSqsQueue: true }),
  }
}

/** A worker of an SQS queue may keep a message for 12 h, so only the others can be late. */
function withoutInflight(queues: readonly WaitingQueue[]): WaitingQueue[] {
  return queues
    .filter(({ messages, inflight }) => messages > inflight)
    .map((one) => (one.inflight > 0 ? { ...one, oldestTimestamp: undefined } : one))
}

function waitingQueues(stats: unknown): WaitingQueue[] {
  const table = asJsonObject(asJsonObject(stats, 'a topic').offsetTable ?? {}, 'offsetTable')
  return Object.entries(table)
    .map(([key, value]) => {
      const offsets = asJsonObject(value, 'a queue')
      const consumerOffset = Math.max(0, Number(offsets.consumerOffset))
      const lag = asJsonObject(offsets.lag ?? {}, 'the lag')
      const messages = Number(lag.messages ?? Number(offsets.brokerOffset) - consumerOffset)
      const oldestTimestamp = Number(offsets.oldestTimestamp) || undefined
      const queue = parseLenientJson(key) as MessageQueue
      return {
        queue,
        messages,
        inflight: Number(lag.inflight ?? 0),
        consumerOffset,
        oldestTimestamp,
      }
    })
    .filter(({ messages }) => messages > 0)
    .sort((left, right) => right.messages - left.messages)
}

/** `before` has the samples of a moment ago, by the address of the leader. */
export async function consumerGroupFacts(
  inquiry: Inquiry,
  leaders: readonly NodeFacts[],
  before: ReadonlyMap<string, Waiting>,
  after: Waiting,
): Promise<ConsumerGroupFacts[]> {
  const addresses = leaders.map(({ address }) => address)
  const longest = [...after].sort(([, left], [, right]) => right.messages - left.messages)
  for (const [, { node }] of longest.slice(MAX_GROUPS)) {
    inquiry.skip(LAG, node.address, `beyond the ${MAX_GROUPS} largest backlogs`)
  }
  return inParallel(
    longest.slice(0, MAX_GROUPS),
    MAX_CONCURRENT_REQUESTS,
    async ([key, waiting]) => {
      const { node, group, messages } = waiting
      const members = await consumerCountOf(inquiry, addresses, group)
      const { queues, isOrdered, readers, isSqsQueue } = await queuesOf(inquiry, waiting)
      const blocked = isOrdered
        ? await blockedKeysAt(inquiry.admin, [node], { consumerGroup: group })
        : undefined
      for (const { error } of blocked?.missing ?? [])
        inquiry.skip('blocked keys', node.address, error)
      const earlier = before.get(node.address)
      return {
        broker: node.broker,
        group,
        waiting: earlier === undefined ? messages : (earlier.get(key)?.messages ?? 0),
        waitingLater: messages,
        oldestMs: await oldestMs(
          inquiry,
          node.address,
          isSqsQueue ? withoutInflight(queues) : queues,
        ),
        members,
        ...(isSqsQueue && { isSqsQueue }),
        ...(blocked && { blocked }),
        ...(readers && { readers }),
      }
    },
  )
}

/** A consumer group has no consumer only if every leader says so. */
export async function consumerCountOf(
  inquiry: Inquiry,
  addresses: readonly string[],
  group: string,
): Promise<Fact<number>> {
  const clientIds = new Set<string>()
  for (const address of addresses) {
    const fact = await inquiry.askIfAllowed('consumers', address, (admin) =>
      consumerGroupConnections(admin, [address], group),
    )
    if (fact.kind !== 'answered') return fact
    for (const { clientId } of fact.value?.members ?? []) clientIds.add(clientId)
  }
  return answered(clientIds.size)
}

/** The age of the oldest unconsumed message; undefined if it cannot be read. */
async function oldestMs(
  inquiry: Inquiry,
  address: string,
  queues: readonly WaitingQueue[],
): Promise<number | undefined> {
  const storedMs = queues.flatMap(({ oldestTimestamp }) => oldestTimestamp ?? [])
  const unknown = queues.filter(({ oldestTimestamp }) => oldestTimestamp === undefined)
  for (const { queue, consumerOffset } of unknown.slice(0, MAX_QUEUES)) {
    const pullAt = async (offset: number) =>
      answerOf(
        await inquiry.askIfAllowed('the age of a backlog', address, (admin) =>
          pull(admin, { ...queue, address }, offset, 1),
        ),
      )
    let pulled = await pullAt(consumerOffset)
    // Retention has deleted the message at the consumer offset.
    if (pulled !== undefined && pulled.next > consumerOffset && pulled.messages.length === 0) {
      pulled = await pullAt(pulled.next)
    }
    for (const { storeTimestamp } of pulled?.messages ?? []) storedMs.push(storeTimestamp)
  }
  return storedMs.length === 0
    ? undefined
    : Date.now() - storedMs.reduce((left, right) => Math.min(left, right))
}
