/**
 * Deduplication for topics with `store.once=true`, and by the ids of SQS clients: when a producer
 * resends a message after a lost response, it gets the offsets of the copy that is already stored.
 */
import { LedgerError } from '@ringledger/base'
import {
  countBatchElements,
  DEDUPLICATION_MS,
  forEachBatchElement,
  PropertyName,
  parseProperties,
  type StoredMessage,
} from '@ringledger/protocol'
import type { TopicConfig } from '@ringledger/store/state'
import { failureResponse } from '../../common/context/failures.ts'
import type { Response } from '../../common/context/request.ts'
import type { MessageKey } from '../../common/messages/deduplicator.ts'
import { appendFailure, delayLevelOf, illegal } from '../../common/messages/put-message.ts'
import { readWaiting } from '../../common/messages/read-or-repair.ts'
import { isSameMessage, type MessageContent } from '../../common/messages/same-message.ts'
import { sendResponse } from '../../common/messages/send-response.ts'
import { isLiteParent, liteQueueOf } from '../../common/topics/lite-names.ts'
import type { Needs, ProducingContext } from '../context.ts'
import { isTimerCancellation, isTimerMessage, recallHandleOf } from '../timers/timer-message.ts'
import { queueOfPriority } from './priority.ts'
import { checkBatch } from './send-batch.ts'
import type { PendingSend } from './send-request.ts'
import type { StoredSend } from './stored-send.ts'

type Store = (config: TopicConfig, pending: PendingSend, context: ProducingContext) => undefined

/** What has a key of its own: a send, or one message of a batch with `deduplicatesEach`. */
interface Part extends MessageKey {
  /** Its bytes in the body. */
  readonly start: number
  readonly end: number
  duplicateOf: StoredSend | undefined
}

/**
 * `store` writes the parts that are new, and responds. All keys of a send are claimed at once, and
 * each key's claims are granted in turn, so two sends never wait for each other.
 */
export function sendDeduplicated(
  config: TopicConfig,
  given: PendingSend,
  context: ProducingContext,
  store: Store,
): undefined {
  const pending = { ...given }
  const parts = partsOf(config, pending, context)
  if (parts.length === 0) return store(config, given, context)
  const { ticket, onStored } = pending
  const { connections, memory, deduplicator, role } = context
  const [{ scope }, keptBytes] = [role, pending.body.length]
  const granted = new Set<Part>()
  let [openCount, failure]: [number, unknown?] = [parts.length]
  const release = (): void => {
    for (const part of granted) if (granted.delete(part)) deduplicator.release(part)
  }
  const onResponse = (response: Response): void => {
    release()
    context.respond(ticket, response)
  }
  const onNewStored = (stored?: StoredSend): void => {
    release()
    onStored(joinedResult(parts, stored))
  }
  const storeNew = (): void => {
    // Another leader may have stored a message since its lookup.
    if (!role.serving || scope.isOver) throw appendFailure('NOT_LEADER')
    const body = granted.size < parts.length ? newBytesOf(parts, pending.body) : pending.body
    const receiver = { ticket: { ...ticket, onResponse }, onStored: onNewStored }
    store(config, { ...pending, body, ...receiver }, context)
  }
  const onLookedUp = (): void => {
    if (--openCount > 0) return
    connections.countLookup(ticket.connectionId, -1)
    memory.budget.releaseDeferred(keptBytes)
    try {
      if (failure !== undefined) throw failure
      if (granted.size > 0) storeNew()
      else onNewStored()
    } catch (error) {
      onResponse(sendResponse(context, failureResponse(context, error)))
    }
  }
  const onFailure = (error: unknown): void => {
    failure ??= error
    onLookedUp()
  }
  if (!memory.budget.defer(keptBytes)) throw appendFailure('BUSY')
  connections.countLookup(ticket.connectionId, 1)
  for (const part of parts) {
    const write = (): void => {
      granted.add(part)
      onLookedUp()
    }
    const onDuplicate = (message: StoredMessage): void => {
      part.duplicateOf = resultFor(message, pending, context)
      onLookedUp()
    }
    deduplicator.claim(part, { write, onStored: onDuplicate, onFailure })
  }
  // The request's bytes are reused after this.
  if (openCount > 0) pending.body = Buffer.from(pending.body)
  return undefined
}

/** None if the send has no key. They read the body of `pending` only when they are compared. */
function partsOf(config: TopicConfig, pending: PendingSend, context: ProducingContext): Part[] {
  const { deduplicationId, send, body } = pending
  if (send.batch && send.deduplicatesEach) return messagesOf(config, pending, context)
  const key = deduplicationId ?? keyOf(pending)
  if (key === undefined) return []
  const whole: Part = {
    topic: config.topicName,
    key,
    isDelayed: isDelayed(pending),
    sinceMs: deduplicationId === undefined ? undefined : context.clock.wallMs() - DEDUPLICATION_MS,
    repeats: (stored) =>
      deduplicationId === undefined
        ? repeats(config, pending, stored, context)
        : isRecent(stored, context),
    start: 0,
    end: body.length,
    duplicateOf: undefined,
  }
  return [whole]
}

/** @throws RequestError */
function messagesOf(
  { topicName: topic }: TopicConfig,
  pending: PendingSend,
  context: Needs<'settings'>,
): Part[] {
  const { body, send } = pending
  checkBatch(body, context)
  const [parts, keys]: [Part[], Set<string>] = [[], new Set()]
  forEachBatchElement(body, 0, body.length, (flag, bodyStart, bodyEnd, propertiesStart, end) => {
    const properties = parseProperties(body.toString('utf8', propertiesStart, end))
    const key = properties.get(PropertyName.UNIQ_KEY)
    // The second claim of a key would wait for the first, and that for the whole batch.
    if (key === undefined || keys.has(key)) throw illegal('each message needs its own UNIQ_KEY')
    keys.add(key)
    const repeats = (stored: StoredMessage): boolean => {
      const own = pending.body.subarray(bodyStart, bodyEnd)
      return isSameMessage(
        { body: own, flag, reconsumeTimes: send.reconsumeTimes, properties },
        stored,
      )
    }
    parts.push({ topic, key, repeats, start: parts.at(-1)?.end ?? 0, end, duplicateOf: undefined })
  })
  return parts
}

function newBytesOf(parts: readonly Part[], body: Buffer): Buffer {
  const fresh = parts.filter(({ duplicateOf }) => duplicateOf === undefined)
  return Buffer.concat(fresh.map(({ start, end }) => body.subarray(start, end)))
}

/** `stored`: of the parts that were new, if there are any. */
function joinedResult(parts: readonly Part[], stored: StoredSend | undefined): StoredSend {
  if (parts.every(({ duplicateOf }) => duplicateOf === undefined)) return stored as StoredSend
  let next = 0
  const results = parts.map(({ duplicateOf }): StoredSend => {
    if (duplicateOf !== undefined) return duplicateOf
    const { queueId, queueOffset, physicalOffsets, uniqueKey } = stored as StoredSend
    const own = physicalOffsets.slice(next, next + 1)
    return { queueId, queueOffset: queueOffset + next++, physicalOffsets: own, uniqueKey }
  })
  const first = results[0] as StoredSend
  if (results.length === 1) return first
  const queueOffsets = results.map((one) => `${one.queueId}:${one.queueOffset}`).join()
  return { ...first, physicalOffsets: results.flatMap((one) => one.physicalOffsets), queueOffsets }
}

/** The deduplication key; undefined if the message has none. */
function keyOf({ send, properties, body }: PendingSend): string | undefined {
  if (isTimerCancellation(properties)) return undefined
  return (send.batch ? firstOf(body) : properties).get(PropertyName.UNIQ_KEY)
}

/** After a step back of the wall clock, a message from its future counts for the same time. */
function isRecent(stored: StoredMessage, { clock, skipped }: Needs<'clock' | 'skipped'>): boolean {
  const ageMs =
    clock.wallMs() - stored.storeTimestampMs + skipped.sinceStoredMs(stored.physicalOffset)
  return Math.abs(ageMs) < DEDUPLICATION_MS
}

function isDelayed({ send, properties }: PendingSend): boolean {
  return !send.batch && (delayLevelOf(properties) > 0 || isTimerMessage(properties))
}

function repeats(
  config: TopicConfig,
  pending: PendingSend,
  stored: StoredMessage,
  context: Needs<'delayLevelsMs' | 'log' | 'settings' | 'store'>,
): boolean {
  if (pending.send.batch) return repeatsBatch(pending, stored, context)
  return isSameMessage(contentOf(config, pending, context), stored, isDelayed(pending))
}

/** With the producer's properties as the broker would store them. */
function contentOf(
  config: TopicConfig,
  { send, body, properties: sent }: PendingSend,
  { delayLevelsMs }: Needs<'delayLevelsMs'>,
): MessageContent {
  const properties = new Map(sent)
  queueOfPriority(config, properties)
  const level = Math.min(delayLevelOf(properties), delayLevelsMs.length)
  if (level > 0) properties.set(PropertyName.DELAY, String(level))
  const liteTopic = properties.get(PropertyName.LITE_TOPIC)
  if (liteTopic !== undefined && isLiteParent(config)) {
    properties.set(PropertyName.INNER_MULTI_DISPATCH, liteQueueOf(config.topicName, liteTopic))
  }
  return { body, flag: send.flag, reconsumeTimes: send.reconsumeTimes, properties }
}

/**
 * Whether the queue of `first` has every message of the batch, in order, from `first` on.
 * @throws LedgerError while one of them awaits its repair
 */
function repeatsBatch(
  { send, body }: PendingSend,
  first: StoredMessage,
  context: Needs<'log' | 'settings' | 'store'>,
): boolean {
  let queueOffset = first.queueOffset
  let isSame = true
  forEachBatchElement(body, 0, body.length, (flag, bodyStart, bodyEnd, start, end) => {
    const stored = isSame ? readWaiting(context, first.topic, first.queueId, queueOffset++) : 'gone'
    if (stored === 'unreadable') {
      const where = `offset ${queueOffset - 1} of ${first.topic}, queue ${first.queueId}`
      throw new LedgerError('CORRUPT', `the log is corrupt at ${where}`)
    }
    if (stored === 'gone') {
      isSame = false
      return
    }
    const sent = {
      body: body.subarray(bodyStart, bodyEnd),
      flag,
      reconsumeTimes: send.reconsumeTimes,
      properties: parseProperties(body.toString('utf8', start, end)),
    }
    isSame = isSameMessage(sent, stored)
  })
  return isSame
}

/** The properties of a batch's first message. All of a batch is stored, or nothing. */
function firstOf(batch: Buffer): ReadonlyMap<string, string> {
  let first: ReadonlyMap<string, string> | undefined
  if (countBatchElements(batch, 0, batch.length) < 1) return new Map()
  forEachBatchElement(batch, 0, batch.length, (_flag, _body, _bodyEnd, start, end) => {
    first ??= parseProperties(batch.toString('utf8', start, end))
  })
  return first ?? new Map()
}

function resultFor(
  stored: StoredMessage,
  { send, body, properties: sent, deduplicationId }: PendingSend,
  context: Needs<'settings' | 'store'>,
): StoredSend {
  const { physicalOffset, queueOffset, properties } = stored
  return {
    // Outside of a system topic, REAL_QID may be inherited from a forwarded message.
    queueId:
      stored.topic === send.topic
        ? stored.queueId
        : Number(properties.get(PropertyName.REAL_QUEUE_ID)),
    queueOffset,
    physicalOffsets:
      send.batch && !send.deduplicatesEach
        ? physicalOffsetsFrom(stored, countBatchElements(body, 0, body.length), context)
        : [physicalOffset],
    uniqueKey: (deduplicationId === undefined ? sent : properties).get(PropertyName.UNIQ_KEY),
    recallHandle: recallHandleOf(stored, context),
  }
}

/** Of `count` messages that follow one another in their queue. */
function physicalOffsetsFrom(
  { topic, queueId, queueOffset }: StoredMessage,
  count: number,
  context: Needs<'store'>,
): number[] {
  const queue = context.store.queues.find(topic, queueId)
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  const offsets: number[] = []
  for (let at = queueOffset; at < queueOffset + count; at++) {
    if (queue?.unitAt(at, unit)) offsets.push(unit.physicalOffset)
  }
  return offsets
}
