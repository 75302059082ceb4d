/**
 * Queries and words the message accounting: stranded, expired and skipped messages. Invariant: a
 * number that may be too high is printed with "up to". Apache's brokers report none of it.
 */

import { pushAll, shellWord } from '@ringledger/base'
import {
  asJsonObject,
  baselineNameIn,
  MAX_LISTED_TOPICS,
  parseJsonBody,
  RequestCode,
  type StrandedMessages,
  unconsumedIn,
} from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError, isUnsupported } from '../client/errors.ts'
import { answerOf, factOrDenial } from '../client/fact.ts'
import { amount, durationText, numberText } from '../client/text.ts'
import { columns, type Section } from '../client/view.ts'
import {
  type Account,
  type ConsumerGroupProgress,
  consumerGroupProgress,
  type Stranded,
} from './consumer-groups.ts'
import { type Broker, compare, respondingAddress } from './queries.ts'
import { type Metrics, summariesAt } from './summaries.ts'

/** The consumer groups that a text names. */
const MAX_NAMED = 20

/** Undefined if the broker does not support the request. */
export async function accountsAt(
  admin: Admin,
  { broker, address }: { readonly broker: string; readonly address: string },
  consumerGroup: string,
  wanted?: readonly string[],
): Promise<Account[] | undefined> {
  const ext = { consumerGroup, topicList: wanted?.join(';') }
  const request = { code: RequestCode.GET_MESSAGE_ACCOUNTING, ext }
  const response = await admin.invokeBroker(address, request).catch((error: unknown) => {
    if (!isUnsupported(error)) throw error
  })
  if (response === undefined) return undefined
  const { topics, cluster } = asJsonObject(parseJsonBody(response.body), 'the accounting')
  return objectsIn(topics).map((one) => {
    const topic = String(one.topic)
    const expiry = one.expiry === undefined ? undefined : asJsonObject(one.expiry, 'the expiry')
    return {
      topic,
      broker,
      waiting: Number(one.waiting),
      stranded: objectsIn(one.stranded).map(({ reason, messages, readQueueNums }) => {
        const stranded = {
          reason: String(reason) as Stranded['reason'],
          messages: Number(messages),
          ...(readQueueNums !== undefined && { readQueueNums: Number(readQueueNums) }),
        }
        return { ...stranded, ...explain(stranded, String(cluster), address, topic, consumerGroup) }
      }),
      expired: Number(one.expired),
      newlyExpired: Number(one.newlyExpired),
      skipped: Number(one.skipped),
      isUpperBound: one.isUpperBound === true,
      isSubscribed: one.isSubscribed === true,
      ...(expiry && {
        expiry: {
          leftMs: Number(expiry.leftMs),
          retentionMs: Number(expiry.retentionMs),
          ...(expiry.isOfTopic === true && { isOfTopic: true as const }),
          ...(expiry.isOfQueue === true && { isOfQueue: true as const }),
        },
      }),
      ...(one.oldestMs !== undefined && { oldestMs: Number(one.oldestMs) }),
    }
  })
}

function objectsIn(list: unknown): Record<string, unknown>[] {
  if (!Array.isArray(list)) throw new AdminError('a broker sent a malformed message accounting')
  return list.map((one) => asJsonObject(one, 'an entry of the accounting'))
}

function explain(
  { reason, readQueueNums = 1 }: StrandedMessages,
  cluster: string,
  address: string,
  topic: string,
  group: string,
): Pick<Stranded, 'cause' | 'remedy'> {
  const updateTopic = `mqadmin updateTopic -b ${shellWord(address)} -t ${shellWord(topic)}`
  const updateGroup = `mqadmin updateSubGroup -b ${shellWord(address)} -g ${shellWord(group)}`
  switch (reason) {
    case 'BROKER_NOT_READABLE':
      return {
        cause: 'the broker forbids reads',
        remedy: 'restart its replicas one at a time with brokerPermission=6',
      }
    case 'CONSUMER_GROUP_MISSING':
      return {
        cause: 'the consumer group does not exist there',
        remedy: `mqadmin updateSubGroup -c ${shellWord(cluster)} -g ${shellWord(group)}`,
      }
    case 'CONSUMPTION_DISABLED':
      return { cause: 'consumption is disabled', remedy: `${updateGroup} -s true` }
    case 'TOPIC_NOT_READABLE':
      return { cause: 'the topic forbids reads', remedy: `${updateTopic} -p 6` }
    case 'QUEUE_NOT_READABLE':
      return {
        cause: 'their queues are not read queues',
        remedy: `${updateTopic} -r ${shellWord(readQueueNums)}`,
      }
    case 'LANE_NOT_HANDED_BACK':
      return {
        cause: `the lane is closed, and no consumer of ${baselineNameIn(group)} reads the topic and its retries`,
        remedy: 'start a push or simple consumer of that consumer group, or of the lane',
      }
    default:
      return { cause: String(reason), remedy: "see the manual of the broker's release" }
  }
}

/** What one broker group reports of the topics that a consumer group has read there. */
interface Report {
  readonly place: { readonly broker: string; readonly address: string }
  readonly accounts: readonly Account[]
}

async function reportsOf(
  admin: Admin,
  brokers: readonly Broker[],
  group: string,
): Promise<Report[]> {
  const reports: Report[] = []
  for (const broker of brokers) {
    const address = respondingAddress(broker)
    if (address === undefined) continue
    const place = { broker: broker.name, address }
    const accounts = await accountsAt(admin, place, group)
    if (accounts !== undefined) reports.push({ place, accounts })
  }
  return reports
}

/**
 * Of the topics that the consumer group consumes on any of these broker groups. Undefined: none of
 * them has an accounting.
 */
export async function accountsOf(
  admin: Admin,
  brokers: readonly Broker[],
  group: string,
): Promise<Account[] | undefined> {
  return await consumedAccounts(admin, await reportsOf(admin, brokers, group), group)
}

async function consumedAccounts(
  admin: Admin,
  reports: readonly Report[],
  group: string,
  topic?: string,
): Promise<Account[] | undefined> {
  if (reports.length === 0) return undefined
  const isShown = (one: Account): boolean =>
    topic === undefined ? one.isSubscribed : one.topic === topic
  const all = reports.flatMap(({ accounts }) => accounts).filter(isShown)
  const consumed = topicsIn(all)
  // A broker group knows nothing of a consumer group whose consumers have never been served there.
  for (const { place, accounts } of reports) {
    const unknown = consumed.difference(topicsIn(accounts))
    pushAll(all, (await furtherAccountsAt(admin, place, group, unknown)).filter(isShown))
  }
  return all
}

/** The accounts of topics that the consumer group has never read on that broker group. */
export async function furtherAccountsAt(
  admin: Admin,
  place: { readonly broker: string; readonly address: string },
  group: string,
  topics: ReadonlySet<string>,
): Promise<Account[]> {
  const unknown = [...topics]
  const accounts: Account[] = []
  while (unknown.length > 0) {
    const wanted = unknown.splice(0, MAX_LISTED_TOPICS)
    const further = (await accountsAt(admin, place, group, wanted)) ?? []
    pushAll(
      accounts,
      further.filter((one) => wanted.includes(one.topic)),
    )
  }
  return accounts
}

export function topicsIn(accounts: readonly { readonly topic: string }[]): Set<string> {
  return new Set(accounts.map(({ topic }) => topic))
}

interface AccountedProgress {
  readonly progress: ConsumerGroupProgress
  /** Of the same topics as `progress`. */
  readonly accounts: Account[] | undefined
  /** Their consumer may have crashed, or the application no longer needs the topic. */
  readonly unsubscribed: Account[]
}

/** The offsets and the accounts of a consumer group, in all its topics or in `topic`. */
export async function accountedProgress(
  admin: Admin,
  brokers: readonly Broker[],
  group: string,
  topic?: string,
): Promise<AccountedProgress> {
  const progress = await consumerGroupProgress(admin, brokers, group, topic)
  const reports = await reportsOf(admin, brokers, group)
  const accounts = await consumedAccounts(admin, reports, group, topic)
  const listed = new Set(progress.queues.map((one) => `${one.broker} ${one.topic}`))
  const isListed = (one: Pick<Account, 'broker' | 'topic'>): boolean =>
    listed.has(`${one.broker} ${one.topic}`)
  for (const account of topic === undefined ? (accounts ?? []) : []) {
    if (isListed(account) || account.waiting + account.stranded.length === 0) continue
    const own = brokers.filter(({ name }) => name === account.broker)
    const further = answerOf(
      await factOrDenial(consumerGroupProgress(admin, own, group, account.topic)),
    )
    if (further === undefined) progress.isLowerBound = true
    else
      pushAll(
        progress.queues,
        further.queues.filter((queue) => !isListed(queue)),
      )
  }
  const reported = topic === undefined ? reports.flatMap((one) => one.accounts) : []
  return { progress, accounts, unsubscribed: reported.filter(isLeftUnconsumed) }
}

export interface Totals {
  readonly stranded: number
  readonly expired: number
  readonly skipped: number
  readonly isUpperBound: boolean
}

export function totalsOf(accounts: readonly Account[]): Totals {
  const sumOf = (count: (one: Account) => number): number =>
    accounts.reduce((sum, one) => sum + count(one), 0)
  return {
    stranded: sumOf(({ stranded }) => stranded.reduce((sum, one) => sum + one.messages, 0)),
    expired: sumOf(({ expired }) => expired),
    skipped: sumOf(({ skipped }) => skipped),
    isUpperBound: accounts.some(({ isUpperBound }) => isUpperBound),
  }
}

export function hasMissed({ stranded, expired, skipped }: Totals): boolean {
  return stranded + expired + skipped > 0
}

export function countText(count: number, isUpperBound: boolean): string {
  return `${isUpperBound && count > 0 ? 'up to ' : ''}${numberText(count)}`
}

export function messagesText(count: number, isUpperBound: boolean, kind = ''): string {
  return `${isUpperBound ? 'up to ' : ''}${amount(count, `${kind}message`, `${kind}messages`)}`
}

export function timeLeftText(leftMs: number): string {
  return leftMs > 0 ? `in ${durationText(leftMs / 1_000)}` : 'at any time'
}

/** For `consumerProgress`; none while all messages are consumed or waiting. */
export function accountSections(accounts: readonly Account[]): Section[] {
  const shown = accounts.filter((one) => hasMissed(totalsOf([one])))
  if (shown.length === 0) return []
  const table: Section = {
    kind: 'table',
    columns: columns('Topic', 'Broker', '>Waiting', '>Stranded', '>Expired', '>Skipped'),
    rows: shown.map((one) => {
      const counts = [one.waiting, totalsOf([one]).stranded, one.expired, one.skipped]
      return [one.topic, one.broker, ...counts.map((count) => countText(count, one.isUpperBound))]
    }),
    empty: '',
  }
  const lines = shown.flatMap(({ topic, broker, stranded, isUpperBound }) =>
    stranded.map(({ messages, cause, remedy }) => {
      const count = messagesText(messages, isUpperBound, 'stranded ')
      return `${count} of ${topic} on ${broker}: ${cause}. To deliver them: ${remedy}`
    }),
  )
  return lines.length === 0 ? [table] : [table, { kind: 'text', text: lines.join('\n') }]
}

/** A topic with unconsumed messages that none of the running consumers subscribes to. */
export function isLeftUnconsumed(account: Account): boolean {
  return !account.isSubscribed && unconsumedIn(account) > 0
}

export function unsubscribedSections(accounts: readonly Account[]): Section[] {
  if (accounts.length === 0) return []
  const lines = accounts.map((one) => {
    const count = messagesText(unconsumedIn(one), one.isUpperBound, 'unconsumed ')
    const expired = one.newlyExpired > 0 ? ` (${numberText(one.newlyExpired)} expired)` : ''
    return `  ${count} of ${one.topic} on ${one.broker}${expired}`
  })
  const head = 'the lag leaves out topics that no running consumer subscribes to:'
  return [{ kind: 'text', text: [head, ...lines].join('\n') }]
}

/** The unconsumed messages of one consumer group that a change removes. */
export interface Skipped {
  readonly group: string
  readonly messages: number
  readonly isUpperBound: boolean
}

/**
 * Asks each broker for a count. A change must not fail for lack of one, so `uncounted` has a
 * warning for each broker that is silent or rejects the request.
 */
export async function countAtEach<Count>(
  addresses: readonly string[],
  count: (address: string) => Promise<Count | undefined>,
): Promise<{ answers: Count[]; uncounted: string[] }> {
  const answers: Count[] = []
  const uncounted: string[] = []
  for (const address of addresses) {
    const fact = await factOrDenial(count(address))
    if (fact.kind === 'silent' || fact.kind === 'rejected') {
      uncounted.push(
        `the unconsumed messages at ${address} cannot be counted: ${fact.error.message}`,
      )
    } else if (fact.kind === 'answered' && fact.value !== undefined) answers.push(fact.value)
  }
  return { answers, uncounted }
}

export interface SkippedCounts {
  readonly counts: readonly Skipped[]
  readonly uncounted: readonly string[]
}

/** One number of a topic's accounting for each of its consumer groups, summed over the brokers. */
export async function countsByGroup(
  admin: Admin,
  addresses: readonly string[],
  topic: string,
  countOf: (row: Metrics) => number,
): Promise<SkippedCounts> {
  const ext = { topic, withAccounting: true }
  const request = { code: RequestCode.GET_CONSUMER_GROUP_SUMMARIES, ext }
  const counts = new Map<string, Skipped>()
  const { answers, uncounted } = await countAtEach(addresses, (address) =>
    summariesAt(admin, address, request),
  )
  for (const { rows } of answers) {
    for (const [group, row] of rows) {
      const known = counts.get(group)
      const messages = (known?.messages ?? 0) + countOf(row)
      const isUpperBound = known?.isUpperBound === true || (row.upperBoundTopics ?? 0) > 0
      if (messages > 0) counts.set(group, { group, messages, isUpperBound })
    }
  }
  const sorted = [...counts.values()].sort(
    (left, right) => right.messages - left.messages || compare(left.group, right.group),
  )
  return { counts: sorted, uncounted }
}

/** The fields for `--json`, of which the console shows `warnings`, and the text. */
export function skippedView(
  skipped: readonly Skipped[],
  topic: string | undefined,
  uncounted: readonly string[] = [],
  verb = 'skipped',
): {
  readonly json: { skipped?: readonly Skipped[]; warnings?: string[] }
  readonly sections: Section[]
} {
  const some = skipped.filter(({ messages }) => messages > 0)
  if (some.length + uncounted.length === 0) return { json: {}, sections: [] }
  const parts = some
    .slice(0, MAX_NAMED)
    .map(({ group, messages, isUpperBound }) => `${countText(messages, isUpperBound)} for ${group}`)
  if (some.length > MAX_NAMED)
    parts.push(
      `and those of ${amount(some.length - MAX_NAMED, 'other consumer group', 'other consumer groups')}`,
    )
  const text = `${verb} unconsumed messages${topic === undefined ? '' : ` of ${topic}`}: ${parts.join(', ')}`
  const warnings = [...(some.length > 0 ? [text] : []), ...uncounted]
  return {
    json: { skipped: some, warnings },
    sections: [{ kind: 'text', text: warnings.join('\n') }],
  }
}

/** Adds up what the responses to a reset or a clone report; other brokers report nothing. */
export function skippedIn(
  group: string,
  responses: readonly { readonly ext: Readonly<Record<string, string>> }[],
): Skipped {
  return {
    group,
    messages: totalIn(responses, 'skipped'),
    isUpperBound: responses.some(({ ext }) => ext.isUpperBound === 'true'),
  }
}

/** The sum of a count that only some brokers report. */
export function totalIn(
  responses: readonly { readonly ext: Readonly<Record<string, string>> }[],
  field: string,
): number {
  return responses.reduce((sum, { ext }) => sum + Number(ext[field] ?? 0), 0)
}
