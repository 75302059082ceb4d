/**
 * Reads what a running Apache master keeps beside its commit log, as the state records of a
 * migration. Invariant: a table that cannot be read completely is an error, never an empty table.
 */

import { LedgerError } from '@ringledger/base'
import { withRequestModes } from '@ringledger/plain-log'
import {
  BrokerStatus,
  isSystemTopic,
  parseJsonBody,
  parseLenientJson,
  RequestCode,
  ResponseCode,
  stringifyJson,
} from '@ringledger/protocol'
import {
  readAcl,
  readUser,
  recordsOf,
  type StateRecord,
  withQueuesHidden,
} from '@ringledger/store/state'
import type { QueueEnd } from './journal-messages.ts'
import type { Master } from './old-brokers.ts'
import { bodyOf, type Remote, type Table, type Timers, tableIn, tableOf } from './remote.ts'

const USERS_PER_RECORD = 100
const TOPICS_AT_ONCE = 8
/** The master's consume queues may lag behind its commit log. */
const QUEUE_ROUNDS = 10
const QUEUE_ROUND_MS = 200

export interface OldTables {
  /** From the record `begin` on, without `end`. */
  readonly records: readonly StateRecord[]
  /** The responses, for checks. */
  readonly topics: Table
  readonly groups: Table
  /** The `topic@group` whose POP mode does not fit into the consumer group's attributes. */
  readonly leftOutModes: readonly string[]
}

export function hasTimer({ settings }: Master): boolean {
  return settings.timerWheelEnable === 'true'
}

export async function readOldTables(remote: Remote, master: Master): Promise<OldTables> {
  const read = (code: number): Promise<Buffer> => bodyOf(remote, master.address, { code })
  const isFive = 'timerWheelEnable' in master.settings
  const [topics, groupsBody, offsets, delays, modes, access] = await Promise.all([
    read(RequestCode.GET_ALL_TOPIC_CONFIG),
    read(RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG),
    read(RequestCode.GET_ALL_CONSUMER_OFFSET),
    read(RequestCode.GET_ALL_DELAY_OFFSET),
    isFive ? read(RequestCode.GET_ALL_MESSAGE_REQUEST_MODE).then(tableIn) : {},
    readAccess(remote, master),
  ])
  const groups = tableIn(groupsBody)
  const { groups: withModes = groups, leftOut } = withRequestModes(groups, modes)
  const texts = {
    'topics.json': topics.toString('utf8'),
    'subscriptionGroup.json': stringifyJson(withModes),
    'consumerOffset.json': offsets.toString('utf8'),
    'delayOffset.json': delays.toString('utf8'),
  }
  const records = [...recordsOf([texts]).slice(0, -1), ...access]
  return { records, topics: tableIn(topics), groups, leftOutModes: leftOut }
}

async function readAccess(remote: Remote, { address, settings }: Master): Promise<StateRecord[]> {
  const list = async <Row>(code: number, read: (row: unknown) => Row | string): Promise<Row[]> => {
    const rows = parseJsonBody(await bodyOf(remote, address, { code, ext: {} })) ?? []
    return (Array.isArray(rows) ? rows : [rows]).map((value) => {
      const row = read(value)
      if (typeof row !== 'string') return row
      throw new LedgerError('BAD_REQUEST', `a user or ACL of ${address} cannot be migrated: ${row}`)
    })
  }
  const [users, acls] = await Promise.all([
    settings.authenticationMetadataProvider ? list(RequestCode.AUTH_LIST_USER, readUser) : [],
    settings.authorizationMetadataProvider ? list(RequestCode.AUTH_LIST_ACL, readAcl) : [],
  ])
  const records: StateRecord[] = []
  for (let at = 0; at < users.length; at += USERS_PER_RECORD) {
    records.push({ kind: 'users', users: users.slice(at, at + USERS_PER_RECORD) })
  }
  return [...records, ...acls.map((acl) => ({ kind: 'rights', acls: [acl] }) as const)]
}

export interface CopiedQueues {
  /** Resolves with the queue ends once the master's present log is copied and dispatched. */
  ends(): Promise<readonly QueueEnd[]>
}

interface OldQueue {
  readonly topic: string
  readonly queueId: number
  readonly nextOffset: number
  readonly isExpired: boolean
}

export interface VerifiedQueues {
  /** Queues whose messages have all expired, of which the log has no trace. */
  readonly expired: QueueEnd[]
  /** Queues that only the copy has. Their topic may have been deleted and created again. */
  readonly surplus: QueueEnd[]
}

/** Compares every queue of the copy with the master's. @throws LedgerError CORRUPT */
export async function verifyQueues(
  remote: Remote,
  master: string,
  copied: CopiedQueues,
  timers: Timers,
): Promise<VerifiedQueues> {
  const request = { code: RequestCode.GET_ALL_TOPIC_CONFIG }
  const topics = Object.keys(
    tableOf(tableIn(await bodyOf(remote, master, request)).topicConfigTable),
  )
  let queues = await queuesOf(remote, master, topics)
  const ends = await copied.ends()
  const known = new Set(topics.filter((topic) => !isSystemTopic(topic)))
  const used = new Set(
    queues.filter(({ nextOffset }) => nextOffset > 0).map((one) => `${one.topic}/${one.queueId}`),
  )
  const surplus = ends.filter(
    ([topic, id, end]) => end > 0 && known.has(topic) && !used.has(`${topic}/${id}`),
  )
  const own = new Map(ends.map(([topic, id, end]) => [`${topic}/${id}`, end]))
  const ownEnd = ({ topic, queueId }: OldQueue): number => own.get(`${topic}/${queueId}`) ?? 0
  const differs = (queue: OldQueue, cause: string): LedgerError =>
    new LedgerError(
      'CORRUPT',
      `the queue ${queue.topic}/${queue.queueId} ends at ${queue.nextOffset} on the master, and at ` +
        `${ownEnd(queue)} in the copy: ${cause}; delete the topic on the master, or use the offline migration`,
    )
  const isGone = (queue: OldQueue): boolean => queue.isExpired && ownEnd(queue) === 0
  const expired = queues.filter(isGone)
  const short = queues.find((queue) => ownEnd(queue) < queue.nextOffset && !isGone(queue))
  if (short !== undefined) throw differs(short, "the master's commit log lacks its messages")
  for (let round = 1; ; round++) {
    const ahead = queues.filter((queue) => queue.nextOffset > 0 && ownEnd(queue) > queue.nextOffset)
    if (ahead[0] === undefined) break
    if (round > QUEUE_ROUNDS) throw differs(ahead[0], "the master's consume queue lacks messages")
    if (round > 1) await timers.after(QUEUE_ROUND_MS)
    queues = await queuesOf(remote, master, [...new Set(ahead.map(({ topic }) => topic))])
  }
  const rows = expired
    .filter(({ nextOffset }) => nextOffset > 0)
    .map(({ topic, queueId, nextOffset }): QueueEnd => [topic, queueId, nextOffset])
  return { expired: rows, surplus }
}

/**
 * Hides the messages of the surplus queues that are empty on the fenced master. Before the fence a
 * send could restart such a queue at offset 0, and its messages would be hidden instead.
 */
export async function withoutDeletedMessages(
  remote: Remote,
  master: string,
  records: readonly StateRecord[],
  surplus: readonly QueueEnd[],
): Promise<readonly StateRecord[]> {
  if (surplus.length === 0) return records
  const info = await bodyOf(remote, master, { code: RequestCode.GET_BROKER_RUNTIME_INFO })
  if (BrokerStatus.decode(info, master).require('dispatchBehindBytes') > 0) {
    throw new LedgerError(
      'BUSY',
      "the master's consume queues lag behind its commit log: try again",
    )
  }
  const deleted = new Map<string, [queueId: number, end: number][]>()
  const check = async ([topic, queueId, end]: QueueEnd): Promise<void> => {
    // Unlike the topic's statistics, this also knows the queues beyond `writeQueueNums`.
    const request = { code: RequestCode.GET_MAX_OFFSET, ext: { topic, queueId: String(queueId) } }
    const { code, remark, ext } = await remote.request(master, request)
    if (code !== ResponseCode.SUCCESS) {
      throw new LedgerError(
        'BAD_REQUEST',
        `${master} does not report the topic ${topic}: ${remark}`,
      )
    }
    if (ext?.offset === '0') deleted.set(topic, [...(deleted.get(topic) ?? []), [queueId, end]])
  }
  await Promise.all(surplus.map(check))
  return records.map((record) => {
    if (record.kind !== 'topic') return record
    const ends = deleted.get(record.config.topicName) ?? []
    return { ...record, config: withQueuesHidden(record.config, ends) }
  })
}

async function queuesOf(remote: Remote, master: string, topics: string[]): Promise<OldQueue[]> {
  const queues: OldQueue[] = []
  const read = async (topic: string): Promise<void> => {
    const request = { code: RequestCode.GET_TOPIC_STATS_INFO, ext: { topic } }
    const { code, remark, body } = await remote.request(master, request)
    if (code === ResponseCode.TOPIC_NOT_EXIST) return
    if (code !== ResponseCode.SUCCESS) {
      throw new LedgerError(
        'BAD_REQUEST',
        `${master} does not report the topic ${topic}: ${remark}`,
      )
    }
    for (const [key, value] of Object.entries(tableOf(tableIn(body).offsetTable))) {
      const { minOffset, maxOffset, lastUpdateTimestamp } = tableOf(value)
      const [queueId, nextOffset] = [
        Number(tableOf(parseLenientJson(key)).queueId),
        Number(maxOffset),
      ]
      if (!Number.isSafeInteger(queueId) || !Number.isSafeInteger(nextOffset)) {
        throw new LedgerError('BAD_REQUEST', `${master} reports an invalid queue of ${topic}`)
      }
      // The master corrects `minOffset` only some time after it has deleted a file.
      const isExpired = Number(minOffset) >= nextOffset || Number(lastUpdateTimestamp) <= 0
      queues.push({ topic, queueId, nextOffset, isExpired })
    }
  }
  for (let at = 0; at < topics.length; at += TOPICS_AT_ONCE) {
    await Promise.all(topics.slice(at, at + TOPICS_AT_ONCE).map(read))
  }
  return queues
}
