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
import type { Response, Ticket } from '../../common/context/request.ts'
import type { Claimant, MessageKey } from '../../common/messages/deduplicator.ts'
import { appendFailure, delayLevelOf } from '../../common/messages/put-message.ts'
import { readWaiting } from '../../common/messages/read-or-repair.ts'
import { isSameMessage, type MessageContent } from '../../common/messages/same-message.ts'
import { sendResponse } from '../../common/messages/send-response.ts'
import { isLiteParent, liteQueueOf } from '../../common/topics/lite-names.ts'
import type { Needs, ProducingContext } from '../context.ts'
import { isTimerCancellation, isTimerMessage, recallHandleOf } from '../timers/timer-message.ts'
import { queueOfPriority } from './priority.ts'
import type { PendingSend } from './send-request.ts'
import type { StoredSend } from './stored-send.ts'

type Store = (config: TopicConfig, pending: PendingSend, context: ProducingContext) => undefined

/** `store` writes the message and responds. */
export function sendDeduplicated(
  config: TopicConfig,
  pending: PendingSend,
  context: ProducingContext,
  store: Store,
): undefined {
  const { deduplicationId } = pending
  const key = deduplicationId ?? keyOf(pending)
  if (key === undefined) return store(config, pending, context)
  let { body } = pending
  const wanted: MessageKey = {
    topic: config.topicName,
    key,
    isDelayed: isDelayed(pending),
    sinceMs: deduplicationId === undefined ? undefined : context.clock.wallMs() - DEDUPLICATION_MS,
    repeats: (stored) =>
      deduplicationId === undefined
        ? repeats(config, { ...pending, body }, stored, context)
        : isRecent(stored, context),
  }
  const { ticket, onStored } = pending
  const { connections, memory, deduplicator } = context
  const respond = (given: Response): void => context.respond(ticket, given)
  const first: Ticket = {
    ...ticket,
    onResponse: (given) => {
      deduplicator.release(wanted)
      respond(given)
    },
  }
  const onFirstStored = (stored: StoredSend): void => {
    deduplicator.release(wanted)
    onStored(stored)
  }
  const keptBytes = pending.body.length
  if (!memory.budget.defer(keptBytes)) throw appendFailure('BUSY')
  connections.countLookup(ticket.connectionId, 1)
  let isWaiting = true
  const stopWaiting = (): void => {
    if (!isWaiting) return
    isWaiting = false
    connections.countLookup(ticket.connectionId, -1)
    memory.budget.releaseDeferred(keptBytes)
  }
  const claimant: Claimant = {
    write: () => {
      stopWaiting()
      if (!context.role.serving) throw appendFailure('NOT_LEADER')
      store(config, { ...pending, body, ticket: first, onStored: onFirstStored }, context)
    },
    onStored: (message) => {
      stopWaiting()
      onStored(resultFor(message, { ...pending, body }, context))
    },
    onFailure: (error) => {
      stopWaiting()
      respond(sendResponse(context, failureResponse(context, error)))
    },
  }
  try {
    deduplicator.claim(wanted, claimant)
  } catch (error) {
    stopWaiting()
    throw error
  }
  // The request's bytes are reused after this.
  if (isWaiting) body = Buffer.from(body)
  return undefined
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
    physicalOffsets: send.batch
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
