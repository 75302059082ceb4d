/** Measures the work that remains on a broker group before it can be stopped without loss. */

import { pushAll, shellWord } from '@ringledger/base'
import type { FieldReading } from '@ringledger/protocol'
import {
  asJsonObject,
  groupOfRetryOrDlqTopic,
  isDlqTopic,
  isRetryTopic,
  isSystemGroup,
  LIGHT_TOPIC_PREFIX,
  parseJsonBody,
  pendingQueuesIn,
  RequestCode,
  retryTopicOf,
} from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError, isUnsupported, RejectedError } from '../client/errors.ts'
import { inParallel } from '../client/parallel.ts'
import { accountsAt, furtherAccountsAt, topicsIn, totalsOf } from '../queries/accounting.ts'
import {
  type Account,
  consumerGroupConnections,
  consumerGroupProgress,
  totalDiff,
} from '../queries/consumer-groups.ts'
import { downBrokerGroups } from '../queries/known-brokers.ts'
import {
  type Broker,
  leaderOf,
  respondingAddress,
  respondingAddresses,
} from '../queries/queries.ts'
import { queueEntries } from '../queries/queue-keys.ts'
import { statusAt } from '../queries/replica-states.ts'
import { groupsOfAllTopics } from '../queries/topic-consumer-groups.ts'
import { consumerGroupsAt } from './tables.ts'

const GROUPS_AT_ONCE = 16
const DELAYED = 'delayed messages'

export interface Remaining {
  /** The backlog of each consumer group. */
  readonly waiting: ReadonlyMap<string, number>
  /** The consumer groups with a backlog that have no consumer online. */
  readonly absent: readonly string[]
  /** Why a part of the backlog cannot be consumed, each with its remedy. */
  readonly obstacles: readonly string[]
  readonly deadLetters: number
  readonly timers: number
  /** When the last one is due; 0 if that is not known. */
  readonly lastDueMs: number
  readonly transactions: number
  /** Messages that consumers popped and have not acknowledged. */
  readonly pops: number
  /** Kinds of work that Apache's brokers do not report. The counts above lack them. */
  readonly unreported: readonly string[]
}

export type Backlog = Pick<Remaining, 'waiting' | 'absent' | 'obstacles'>

/** `skipped`: consumer groups whose messages may be lost. `others`: the rest of the cluster. */
export async function remainingAt(
  admin: Admin,
  broker: Broker,
  skipped: ReadonlySet<string>,
  others: readonly Broker[] = [],
): Promise<Remaining> {
  const address = leaderOf(broker)
  const topics = await topicNames(admin, address)
  const backlog = await backlogAt(admin, broker, others, skipped)
  const status = await statusAt(admin, address, undefined, { withLastDue: 'true' })
  // Only the leader tracks pops and transactions.
  if (status.or('raftRole', 'leader') !== 'leader') {
    throw new AdminError(`the leader of ${broker.name} has changed`)
  }
  const unreported = new Set<string>()
  const countOf = (reading: FieldReading<number>, kind: string): number => {
    if (reading.state === 'reported') return reading.value
    unreported.add(kind)
    return 0
  }
  let timers = countOf(status.read('waitingTimers'), DELAYED)
  for (const level of status.readEach('scheduleMessageOffset_')) {
    if (level.state === 'reported') timers += Math.max(0, level.value[1] - level.value[0])
    else unreported.add(DELAYED)
  }
  return {
    ...backlog,
    deadLetters: await deadLettersAt(admin, address, topics, skipped),
    timers,
    lastDueMs: status.or('lastDueMs', 0),
    transactions: countOf(status.read('openTransactions'), 'open transactions'),
    pops: countOf(status.read('unacknowledgedPops'), 'unacknowledged pops'),
    unreported: [...unreported],
  }
}

/** The backlog of these topics, with their lite topics and POP retries, on all broker groups. */
export async function backlogIn(
  admin: Admin,
  brokers: readonly Broker[],
  topics: readonly string[],
  skipped: ReadonlySet<string>,
): Promise<Backlog> {
  const names = new Set(topics)
  const counts = (topic: string, group: string): boolean => {
    if (isRetryOf(topic, group)) return names.has(topic.slice(retryTopicOf(group).length + 1))
    return names.has(liteParentOf(topic) ?? topic)
  }
  const waiting = new Map<string, number>()
  const absent: string[] = []
  const obstacles: string[] = []
  for (const broker of brokers) {
    const others = brokers.filter((other) => other !== broker)
    const own = await backlogAt(admin, broker, others, skipped, counts)
    for (const [group, count] of own.waiting) waiting.set(group, count + (waiting.get(group) ?? 0))
    pushAll(absent, own.absent)
    pushAll(obstacles, own.obstacles)
  }
  return { waiting, absent, obstacles }
}

/** Without `selects` it has all topics, also those that no running consumer subscribes to. */
async function backlogAt(
  admin: Admin,
  broker: Broker,
  others: readonly Broker[],
  skipped: ReadonlySet<string>,
  selects?: (topic: string, group: string) => boolean,
): Promise<Backlog> {
  const address = leaderOf(broker)
  const configs = await consumerGroupsAt(admin, address)
  const wanted = [
    ...(await withForeignGroups(admin, configs.keys(), broker, others)).difference(skipped),
  ]
  const obstacles: string[] = []
  const topics = await topicNames(admin, address)
  const lags = await inParallel(wanted, GROUPS_AT_ONCE, async (group) => {
    const place = {
      broker,
      others,
      group,
      counts: (topic: string) => selects?.(topic, group) ?? true,
    }
    const accounts = await accountsIn(admin, place)
    if (accounts === undefined) return [group, await lagOfOffsets(admin, place, topics)] as const
    const counted = accounts.filter(({ isSubscribed }) => isSubscribed || selects === undefined)
    pushAll(
      obstacles,
      counted.flatMap((account) => obstaclesOf(account, address, group)),
    )
    return [group, counted.reduce((sum, account) => sum + storedIn(account), 0)] as const
  })
  const behind = lags.filter(([, count]) => count > 0)
  const members = await inParallel(behind, GROUPS_AT_ONCE, ([group]) => {
    return consumerGroupConnections(admin, [address, ...respondingAddresses(others)], group)
  })
  return {
    // Broadcasting consumers store their offsets locally, so their lag is unknown.
    waiting: new Map(behind.filter((_, at) => members[at]?.messageModel !== 'BROADCASTING')),
    absent: behind.filter((_, at) => members[at] === undefined).map(([group]) => group),
    obstacles,
  }
}

/** One consumer group on `broker`, in the topics that count. */
interface GroupOnBroker {
  readonly broker: Broker
  readonly others: readonly Broker[]
  readonly group: string
  counts(topic: string): boolean
}

/** Undefined if the broker has no message accounting. */
async function accountsIn(
  admin: Admin,
  { broker, others, group, counts }: GroupOnBroker,
): Promise<Account[] | undefined> {
  const leader = { broker: broker.name, address: leaderOf(broker) }
  const own = await accountsAt(admin, leader, group)
  if (own === undefined) return undefined
  const consumed = await consumedOn(admin, broker, group, own)
  for (const other of others) {
    const address = respondingAddress(other)
    if (address === undefined) continue
    const accounts = await accountsAt(admin, { broker: other.name, address }, group)
    pushAll(consumed, await consumedOn(admin, other, group, accounts))
  }
  const unread = topicsIn(consumed).difference(topicsIn(own))
  const further = await furtherAccountsAt(admin, leader, group, unread)
  return [...own, ...further.filter((one) => one.isSubscribed)].filter((one) => counts(one.topic))
}

/** Only offsets name the topics of a missing consumer group, and those on brokers without accounting. */
async function consumedOn(
  admin: Admin,
  broker: Broker,
  group: string,
  accounts: readonly Account[] = [],
): Promise<{ readonly topic: string }[]> {
  if (accounts.length > 0) return accounts.filter(({ isSubscribed }) => isSubscribed)
  return (await consumerGroupProgress(admin, [broker], group)).queues
}

function storedIn(account: Account): number {
  return account.waiting + totalsOf([account]).stranded
}

function obstaclesOf(account: Account, address: string, group: string): string[] {
  const { topic, stranded, isSubscribed } = account
  if (isSubscribed || storedIn(account) === 0) {
    return stranded.map(
      ({ cause, remedy }) => `messages for ${group} are stranded, because ${cause} (${remedy})`,
    )
  }
  const skip = `mqadmin resetOffsetByTime -b ${shellWord(address)} -g ${shellWord(group)} -t ${shellWord(topic)} -s now`
  return [`no consumer of ${group} subscribes to ${topic} (to give up its messages: ${skip})`]
}

/** For Apache's brokers. `topics` include the broker's retry topics. */
async function lagOfOffsets(
  admin: Admin,
  { broker, others, group, counts }: GroupOnBroker,
  topics: readonly string[],
): Promise<number> {
  const { queues } = await consumerGroupProgress(admin, [broker], group)
  // A consumer group has no offset yet in a new retry topic, or on a new broker group.
  const elsewhere = (await consumerGroupProgress(admin, others, group)).queues
  const further = [
    ...topics.filter((name) => isRetryOf(name, group)),
    ...elsewhere.map(({ topic }) => topic).filter((name) => liteParentOf(name) === undefined),
  ]
  for (const topic of new Set(further)) {
    if (!counts(topic) || queues.some((queue) => queue.topic === topic)) continue
    pushAll(queues, (await consumerGroupProgress(admin, [broker], group, topic)).queues)
  }
  const counted = queues.filter(({ topic }) => counts(topic))
  return totalDiff({ consumeTps: 0, queues: counted })
}

/** A consumer group that only other broker groups have may still have messages on this one. */
async function withForeignGroups(
  admin: Admin,
  own: Iterable<string>,
  broker: Broker,
  others: readonly Broker[],
): Promise<Set<string>> {
  const names = new Set(own)
  for (const address of respondingAddresses(others)) {
    for (const name of (await consumerGroupsAt(admin, address)).keys()) names.add(name)
  }
  if ((await downBrokerGroups(admin, broker, others)).length === 0) return names
  // Offsets without a consumer group are those of a deleted one, or of one that is unknown now.
  for (const groups of (await groupsOfAllTopics(admin, leaderOf(broker)))?.values() ?? []) {
    for (const name of groups) if (!isSystemGroup(name)) names.add(name)
  }
  return names
}

function liteParentOf(topic: string): string | undefined {
  return topic.startsWith(`${LIGHT_TOPIC_PREFIX}$`) ? topic.split('$')[1] : undefined
}

export function isDone(remaining: Remaining): boolean {
  return isReportedDone(remaining) && remaining.unreported.length === 0
}

/** Waiting any longer shows no further progress. */
export function isReportedDone({ waiting, ...counts }: Remaining): boolean {
  const { deadLetters, timers, transactions, pops } = counts
  return waiting.size === 0 && deadLetters + timers + transactions + pops === 0
}

/** Pops have a retry topic for each topic, `%RETRY%group_topic` or `%RETRY%group+topic`. */
function isRetryOf(topic: string, group: string): boolean {
  const own = retryTopicOf(group)
  // `%RETRY%shop_eu+order` belongs to `shop_eu`. The broker knows the owners of a name with `_`.
  const isV1 = topic.startsWith(`${own}_`) && !topic.includes('+')
  return topic === own || isV1 || topic.startsWith(`${own}+`)
}

async function topicNames(admin: Admin, address: string): Promise<string[]> {
  const { body } = await admin.invokeBroker(address, { code: RequestCode.GET_ALL_TOPIC_CONFIG })
  const { topicConfigTable } = asJsonObject(parseJsonBody(body), 'the topics')
  const names = Object.keys(asJsonObject(topicConfigTable ?? {}, 'topicConfigTable'))
  return names.filter((name) => isRetryTopic(name) || isDlqTopic(name))
}

async function deadLettersAt(
  admin: Admin,
  address: string,
  topics: readonly string[],
  skipped: ReadonlySet<string>,
): Promise<number> {
  const wanted = topics.filter((topic) => isDlqTopic(topic) && !skipped.has(groupOf(topic)))
  const counts = await inParallel(wanted, GROUPS_AT_ONCE, async (topic) => {
    try {
      const question = { code: RequestCode.GET_DEAD_LETTERS, ext: { group: groupOf(topic) } }
      const queues = pendingQueuesIn((await admin.invokeBroker(address, question)).body)
      return queues.reduce((sum, { count }) => sum + count, 0)
    } catch (error) {
      const isDenied = error instanceof RejectedError && error.isAccessDenied
      if (!isDenied && !isUnsupported(error)) throw error
      return await messagesIn(admin, address, topic)
    }
  })
  return counts.reduce((sum, count) => sum + count, 0)
}

/** For dead letters an upper bound: it includes the handled ones behind the oldest pending one. */
async function messagesIn(admin: Admin, address: string, topic: string): Promise<number> {
  const question = { code: RequestCode.GET_TOPIC_STATS_INFO, ext: { topic } }
  const queues = queueEntries((await admin.invokeBroker(address, question)).body, 'offsetTable')
  return queues.reduce((sum, [, value]) => {
    const { maxOffset, minOffset } = asJsonObject(value, 'a queue')
    return sum + Number(maxOffset) - Number(minOffset)
  }, 0)
}

function groupOf(deadLetterTopic: string): string {
  return groupOfRetryOrDlqTopic(deadLetterTopic) ?? deadLetterTopic
}
