/**
 * One step of following a topic. The caller keeps the cursor, so brokers store nothing. Invariants:
 * a step reads a bounded number of messages and bytes; each offset after the cursor is read or
 * counted as skipped, once.
 */
import { pushAll, shorten } from '@ringledger/base'
import type { Admin } from '../client/admin.ts'
import { AdminError, RejectedError } from '../client/errors.ts'
import type { MessageFilter } from './message-filter.ts'
import type { MessageFacts } from './messages.ts'
import { MESSAGES_PER_PULL, pull, type ReadableQueue } from './pulls.ts'
import { listedBrokers, missingBrokers, routeOf } from './queries.ts'
import { topicStatsAt } from './topic-stats.ts'

const MAX_MESSAGES = 50
/** With a filter, which shows few of them. */
const MAX_SCANNED = 1_000
/** No further pull starts after so many bytes. */
const MAX_BYTES: number = 4 * 1024 * 1024
const EXCERPT_CHARACTERS = 120

/** The next offset, by `<broker group>/<queue id>`. */
type Cursor = Record<string, unknown>
type Excerpt = Pick<
  MessageFacts,
  'topic' | 'offsetMessageId' | 'queueId' | 'queueOffset' | 'storeTimestamp' | 'bodyBytes'
> &
  Record<'body' | 'keys' | 'tags', string | undefined>

export interface TailStep {
  /** The newest first. */
  readonly messages: Excerpt[]
  /** The messages that were read, whether or not they match. */
  scannedCount: number
  skippedCount: number
  readonly cursor: Cursor
  /** The errors of broker groups, by name. Their cursors stay, so a later step continues there. */
  readonly errors: Record<string, string>
  readonly missingBrokerGroups: string[]
}

interface Unread extends ReadableQueue {
  readonly broker: string
  readonly name: string
  readonly count: number
  readonly maxOffset: number
  readonly lastMs: number
  /** False for a queue that the cursor does not have: its older messages were not missed. */
  readonly isFollowed: boolean
}

export async function tailStep(
  admin: Admin,
  topic: string,
  cursor: Cursor,
  filter?: MessageFilter,
): Promise<TailStep> {
  const route = await routeOf(admin, topic)
  const step: TailStep = {
    messages: [],
    scannedCount: 0,
    skippedCount: 0,
    cursor: { ...cursor },
    errors: {},
    missingBrokerGroups: await missingBrokers(admin, await listedBrokers(admin)),
  }
  const unread: Unread[] = []
  const look = async (broker: string, address: string | undefined): Promise<void> => {
    if (address === undefined) throw new AdminError('it has no leader')
    const { readQueueNums = 0 } = route.queues.find((one) => one.brokerName === broker) ?? {}
    for (const queue of (await topicStatsAt(admin, address, topic)).queues) {
      const { queueId, minOffset, maxOffset, lastUpdateTimestamp: lastMs } = queue
      if (queueId >= readQueueNums) continue
      const name = `${broker}/${queueId}`
      const next = cursor[name] as number
      // A queue that ends before its cursor was deleted and created again.
      const isFollowed = Number.isSafeInteger(next) && next <= maxOffset
      const count = maxOffset - Math.max(minOffset, isFollowed ? next : 0)
      unread.push({ topic, address, queueId, broker, name, count, maxOffset, lastMs, isFollowed })
    }
  }
  await Promise.all(
    route.brokers.map(({ name, addresses }) =>
      look(name, addresses.get(0)).catch(noting(step, name)),
    ),
  )
  unread.sort((left, right) => right.lastMs - left.lastMs)
  const scan = { leftBytes: MAX_BYTES, filter }
  for (const [queue, share] of sharesOf(unread, filter ? MAX_SCANNED : MAX_MESSAGES)) {
    if (Object.hasOwn(step.errors, queue.broker)) continue
    await readEnd(admin, queue, share, scan, step).catch(noting(step, queue.broker))
  }
  step.messages.sort((left, right) => right.storeTimestamp - left.storeTimestamp)
  return step
}

/**
 * Divides a step's messages evenly, so that a busy queue does not hide a quiet one. The smallest
 * share comes first, because the bytes may run out.
 */
function sharesOf(queues: readonly Unread[], total: number): [Unread, number][] {
  const shares = new Map(queues.map((queue) => [queue, 0]))
  for (let share = 1, left = total; left > 0; share++) {
    const longer = queues.filter(({ count }) => count >= share).slice(0, left)
    if (longer.length === 0) break
    for (const queue of longer) shares.set(queue, share)
    left -= longer.length
  }
  return [...shares].sort(([, left], [, right]) => left - right)
}

async function readEnd(
  admin: Admin,
  queue: Unread,
  share: number,
  scan: { leftBytes: number; readonly filter: MessageFilter | undefined },
  step: TailStep,
): Promise<void> {
  const { maxOffset } = queue
  const found: Excerpt[] = []
  let readCount = 0
  for (let offset = maxOffset - share; offset < maxOffset && scan.leftBytes > 0;) {
    const count = Math.min(maxOffset - offset, MESSAGES_PER_PULL)
    const { messages, next } = await pull(admin, queue, offset, count)
    for (const message of messages) {
      scan.leftBytes -= Math.max(message.bodyBytes, message.storedBytes)
      if (message.queueOffset >= maxOffset) continue
      readCount += 1
      if (scan.filter?.(message) ?? true) found.unshift(excerptOf(message))
    }
    if (next <= offset) break
    offset = next
  }
  pushAll(step.messages, found)
  step.cursor[queue.name] = maxOffset
  step.scannedCount += readCount
  if (queue.isFollowed) step.skippedCount += queue.count - readCount
}

function excerptOf(message: MessageFacts): Excerpt {
  const { topic, offsetMessageId, queueId, queueOffset, storeTimestamp, bodyBytes } = message
  const [body, keys, tags] = [message.body, message.keys, message.tags].map(
    (text) => text && shorten(text, EXCERPT_CHARACTERS),
  )
  return {
    topic,
    offsetMessageId,
    queueId,
    queueOffset,
    storeTimestamp,
    bodyBytes,
    body,
    keys,
    tags,
  }
}

function noting(step: TailStep, broker: string): (error: unknown) => void {
  return (error) => {
    const needsSignIn = error instanceof RejectedError && error.isUnknownCaller
    if (needsSignIn || !(error instanceof AdminError)) throw error
    step.errors[broker] = error.message
  }
}
