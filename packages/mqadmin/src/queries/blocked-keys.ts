/** Queries the blocked keys of an ordered consumer group, and words them for all commands. */
import { shellWord, shorten, visible } from '@ringledger/base'
import type { BlockedKey, BlockedKeys, FullWindow } from '@ringledger/protocol'
import { asJsonObject, parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError } from '../client/errors.ts'
import { amount, durationText, numberText } from '../client/text.ts'
import { formatTime } from '../client/time.ts'
import { columns, type Section } from '../client/view.ts'
import type { BlockedReport, OnBroker } from './consumer-groups.ts'
import type { Broker } from './queries.ts'

const MAX_LISTED_KEYS = 20
const MAX_KEY_CHARACTERS = 80

export async function blockedKeysAt(
  admin: Admin,
  replicas: readonly OnBroker<{ readonly address: string }>[],
  selection: { consumerGroup: string; topic?: string | undefined; key?: string | undefined },
): Promise<BlockedReport> {
  const request = {
    code: RequestCode.GET_BLOCKED_KEYS,
    ext: { ...selection, maxCount: MAX_LISTED_KEYS },
  }
  const reports: OnBroker<BlockedKeys>[] = []
  const missing = []
  for (const { broker, address } of replicas) {
    try {
      reports.push({ ...readReport((await admin.invokeBroker(address, request)).body), broker })
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
      missing.push({ broker, error: error.message })
    }
  }
  const keys = reports.flatMap(({ broker, keys, nowMs }) =>
    keys.map((one) => ({ ...one, broker, blockedMs: nowMs - one.sinceMs })),
  )
  return {
    count: reports.reduce((sum, { blockedCount }) => sum + blockedCount, 0),
    keys: keys.sort((left, right) => right.blockedMs - left.blockedMs).slice(0, MAX_LISTED_KEYS),
    fullWindows: reports.flatMap(({ broker, fullWindows }) =>
      fullWindows.map((one) => ({ ...one, broker })),
    ),
    missing,
  }
}

/** By consumer group. It is a lower bound, because not every leader can report them. */
export async function blockedKeyCounts(
  admin: Admin,
  brokers: readonly Broker[],
  topic: string | undefined,
): Promise<Map<string, number>> {
  const request = { code: RequestCode.GET_BLOCKED_KEYS, ext: { topic, maxCount: 0 } }
  const counts = new Map<string, number>()
  const add = async (leader: string): Promise<void> => {
    try {
      const { groupCounts } = readReport((await admin.invokeBroker(leader, request)).body)
      for (const [group, count] of groupCounts)
        counts.set(group, (counts.get(group) ?? 0) + Number(count))
    } catch (error) {
      if (!(error instanceof AdminError)) throw error
    }
  }
  await Promise.all(brokers.flatMap(({ addresses }) => addresses.get(0) ?? []).map(add))
  return counts
}

function readReport(body: Buffer): BlockedKeys {
  const report = asJsonObject(parseJsonBody(body), 'the blocked keys')
  const { keys, fullWindows, groupCounts } = report
  const hasCounts = Array.isArray(groupCounts) && groupCounts.every(Array.isArray)
  if (Array.isArray(keys) && Array.isArray(fullWindows) && hasCounts)
    return report as unknown as BlockedKeys
  throw new AdminError('the broker sent a malformed list of blocked keys')
}

/** It names the message by its offset, so a second run never takes the key's next message. */
export function unblockCommand({
  group,
  topic,
  broker,
  queueId,
  offset,
}: OnBroker<BlockedKey>): string {
  const options = ['-g', group, '-t', topic, '-b', broker, '-i', `${queueId}`, '-o', `${offset}`]
  return `mqadmin unblockKey ${options.map(shellWord).join(' ')}`
}

/** The key is empty if the message has none, or if the broker or the user cannot read it. */
function keyText(key: string): string {
  return key === '' ? 'an unnamed key' : `the key ${visible(shorten(key, MAX_KEY_CHARACTERS))}`
}

/** `message 7F00… blocks the key order-42` */
export function blockageText({ level, key, queueId, messageId, offset }: BlockedKey): string {
  const message = messageId ? `message ${visible(messageId)}` : `the message at offset ${offset}`
  return `${message} blocks ${level === 'key' ? keyText(key) : `queue ${queueId}`}`
}

export function fullWindowText(window: OnBroker<FullWindow>): string {
  const { topic, broker, queueId, key, keyCount, size, unreadCount } = window
  const share = `${keyText(key)} has ${numberText(keyCount)} of its ${amount(size, 'message', 'messages')}`
  return `the window of queue ${queueId} of ${topic} on ${broker} is full: ${share}, and ${amount(unreadCount, 'later message waits', 'later messages wait')}`
}

const STATES: Readonly<Record<BlockedKey['state'], string>> = {
  inflight: 'in flight',
  retrying: 'in retry',
  ready: 'awaits a consumer',
}

/** Nothing while no key is blocked. */
export function blockedSections({ count, keys, fullWindows, missing }: BlockedReport): Section[] {
  const notes = [
    ...keys
      .slice(0, 1)
      .map(
        (first) =>
          `to move the first of these messages to the dead-letter queue: ${unblockCommand(first)}`,
      ),
    ...fullWindows.map(fullWindowText),
    ...missing.map(({ broker, error }) => `blocked keys on ${broker} are not included: ${error}`),
  ]
  const blocked = keys.every(({ level }) => level === 'queue')
    ? amount(count, 'blocked queue', 'blocked queues')
    : amount(count, 'blocked key', 'blocked keys')
  const position = ['Topic', 'Broker', '>Queue', '>Offset']
  const table: Section = {
    kind: 'table',
    title: count > keys.length ? `the oldest ${keys.length} of ${blocked}:` : `${blocked}:`,
    columns: columns(
      'Key',
      'Since',
      '>For',
      '>Attempts',
      'State',
      '>Waiting',
      'Message id',
      ...position,
    ),
    rows: keys.map((one) => [
      shorten(one.key, MAX_KEY_CHARACTERS),
      formatTime(one.sinceMs),
      durationText(one.blockedMs / 1_000),
      one.attempts,
      STATES[one.state],
      one.waitingCount,
      one.messageId,
      one.topic,
      one.broker,
      one.queueId,
      one.offset,
    ]),
    empty: '',
  }
  const text: Section = { kind: 'text', text: notes.join('\n') }
  return [...(keys.length > 0 ? [table] : []), ...(notes.length > 0 ? [text] : [])]
}
