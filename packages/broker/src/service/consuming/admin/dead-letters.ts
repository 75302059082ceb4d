/**
 * A consumer group's dead letters: lists those that are pending, resends them to that consumer
 * group, or discards them. Invariant: a dead letter counts as resent only after its copy has
 * committed, so an interruption can duplicate one batch, but loses nothing. The offsets in requests
 * and responses are first offsets, which a move does not change (`dead-letter-places.ts`).
 */

import {
  dlqTopicOf,
  extInt,
  extLong,
  jsonBody,
  MessageView,
  PropertyName,
  patchMessage,
  RequestCode,
  ResponseCode,
  requireExt,
} from '@ringledger/protocol'
import { isCount, type OffsetRange, unionOf } from '@ringledger/store/state'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import { authorize, originNeed, topicNeed } from '../../common/context/authorize.ts'
import { confirmLeadership, requireServing } from '../../common/context/change-responses.ts'
import { exclusively } from '../../common/context/exclusively.ts'
import { changeError } from '../../common/context/failures.ts'
import {
  type BrokerRequest,
  bodyObject,
  invalid,
  RequestError,
  type Response,
} from '../../common/context/request.ts'
import { callback, loaded, type Steps } from '../../common/context/sliced-requests.ts'
import type { ChangeFailure } from '../../common/context/state-changes.ts'
import { type QueueView, queuesOf } from '../../common/context/store-view.ts'
import { firstStoredMs, isMoved } from '../../common/messages/moved-messages.ts'
import { originsOf } from '../../common/messages/origin-topics.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import { readKept } from '../../common/messages/queue-reader.ts'
import { appendRetries, prepareTarget } from '../../common/retries/retry-writer.ts'
import type { AnyHandler, ConsumingContext, Needs, SlicedHandler } from '../context.ts'
import { type ResentCopy, resendingOf, resentCopy } from './dead-letter-copy.ts'
import { offsetsOf, type PlacesContext, placesIn } from './dead-letter-places.ts'
import { afterRemoval, remove } from './message-removal.ts'

/** One request reads at most this many dead letters, and stops after this many bytes. */
const BATCH_LETTERS = 256
const BATCH_BYTES = 1024 * 1024

/** Queues with a resend in progress. A second one would duplicate its dead letters. */
const busyQueues = new WeakSet<QueueView>()

/**
 * Without `queueId`: how many dead letters are pending in each queue, and between which offsets.
 */
const handleGetDeadLetters: SlicedHandler = function* (request, context) {
  requireServing(context)
  const { ext } = request
  const group = requireExt(ext, 'group')
  const topic = dlqTopicOf(group)
  if (ext.queueId === undefined) {
    const resending = resendingOf(group, context)
    return {
      ...(yield* exclusively(context, topic, pendingQueues(topic, context))),
      ...(resending && { ext: { resending } }),
    }
  }
  const queue = context.store.queues.find(topic, extInt(ext, 'queueId'))
  const to = extLong(ext, 'toOffset')
  const range: OffsetRange = [extLong(ext, 'fromOffset'), to]
  const { letters, next } = yield* exclusively(context, topic, readBatch(queue, [range], context))
  authorizeOrigins(request, letters, context)
  const body = Buffer.concat(letters.map((letter) => asFirstStored(letter, context)))
  return { code: ResponseCode.SUCCESS, ext: { nextOffset: String(next ?? to) }, body }
}

/** Tools act on the ranges that they have listed, so a list must not omit a dead letter. */
function authorizeOrigins(
  request: BrokerRequest,
  letters: readonly Letter[],
  context: Needs<'access'>,
): void {
  if (context.access === undefined) return
  const origins = new Set(letters.flatMap(({ bytes }) => originsOf(new MessageView(bytes))))
  for (const origin of origins) authorize(request, originNeed(origin, ['Sub']), context)
}

/** A moved dead letter looks like its original, except for its offset message id. */
function asFirstStored({ first, bytes }: Letter, context: Needs<'storeHost'>): Buffer {
  const letter = new MessageView(bytes)
  if (!isMoved(letter)) return bytes
  const copy = letter.copyTo(letter.topic, letter.queueId)
  copy.properties.delete(PropertyName.FIRST_STORE_TIME)
  copy.properties.delete(PropertyName.CONSUMED_BY)
  const shown = copy.encode(context.storeHost)
  const view = new DataView(shown.buffer, shown.byteOffset, shown.length)
  patchMessage(view, 0, first, letter.physicalOffset, firstStoredMs(letter))
  return shown
}

function* pendingQueues(topic: string, context: PlacesContext): Steps<Response> {
  const queues = []
  for (const queue of context.topics.get(topic) ? queuesOf(context.store.queues, topic) : []) {
    const places = yield* placesIn(queue, context)
    const { queueId, maxOffset: toOffset } = queue
    const pending = places.pendingIn([[0, toOffset]])
    const count = pending.reduce((sum, { length }) => sum + length, 0)
    if (pending[0]) queues.push({ queueId, fromOffset: pending[0].first, toOffset, count })
    yield
  }
  return { code: ResponseCode.SUCCESS, body: jsonBody({ queues }) }
}

interface Letter {
  readonly first: number
  readonly offset: number
  readonly bytes: Buffer
}

interface Batch {
  readonly letters: readonly Letter[]
  /** The first offset that was not read; undefined if the ranges were read completely. */
  readonly next: number | undefined
}

function* readBatch(
  queue: QueueView | undefined,
  ranges: readonly OffsetRange[],
  context: PlacesContext,
): Steps<Batch> {
  const letters: Letter[] = []
  if (queue === undefined) return { letters, next: undefined }
  let sizeBytes = 0
  for (const run of (yield* placesIn(queue, context)).pendingIn(ranges)) {
    for (let at = 0; at < run.length; at++) {
      const [first, offset] = [run.first + at, run.offset + at]
      if (letters.length >= BATCH_LETTERS || sizeBytes >= BATCH_BYTES)
        return { letters, next: first }
      const bytes = yield* loaded(context, () => letterAt(queue, offset, context))
      if (bytes !== undefined) letters.push({ first, offset, bytes })
      sizeBytes += bytes?.length ?? 0
      yield
    }
  }
  return { letters, next: undefined }
}

/** Undefined if there is none, for example because retention has just deleted it. */
function letterAt(
  queue: QueueView,
  offset: number,
  context: Needs<'log' | 'store'>,
): Buffer | undefined {
  if (offset < queue.minOffset) return undefined
  const bytes = readKept(context, queue, offset)
  // A copy, because a batch would otherwise keep whole runs of the history in memory.
  if (bytes !== 'unreadable') return bytes === 'gone' ? undefined : Buffer.from(bytes)
  const reason = `the dead letter at offset ${offset} of ${queue.topic} cannot be read now`
  throw new RequestError(ResponseCode.SYSTEM_ERROR, reason)
}

function selectionOf(
  request: BrokerRequest,
  context: Needs<'role' | 'store'>,
): { group: string; queue: QueueView | undefined; ranges: readonly OffsetRange[] } {
  requireServing(context)
  const group = requireExt(request.ext, 'group')
  const queue = context.store.queues.find(dlqTopicOf(group), extInt(request.ext, 'queueId'))
  const { ranges } = bodyObject(request)
  const isRange = (range: unknown): range is OffsetRange =>
    Array.isArray(range) && range.length === 2 && range.every((offset) => isCount(offset))
  if (Array.isArray(ranges) && ranges.length <= BATCH_LETTERS && ranges.every(isRange)) {
    return { group, queue, ranges }
  }
  const reason = `ranges must be a list of at most ${BATCH_LETTERS} pairs of offsets`
  throw invalid(reason)
}

function countResponse(count: number, nextOffset?: number): Response {
  return { code: ResponseCode.SUCCESS, body: jsonBody({ count, nextOffset }) }
}

const handleDiscard: SlicedHandler<keyof PlacesContext> = function* (request, context) {
  const { queue, ranges } = selectionOf(request, context)
  if (queue === undefined) {
    yield* confirmLeadership(context)
    return countResponse(0)
  }
  return countResponse(yield* exclusively(context, queue.topic, discard(queue, ranges, context)))
}

function* discard(
  queue: QueueView,
  ranges: readonly OffsetRange[],
  context: PlacesContext,
): Steps<number> {
  const pending = (yield* placesIn(queue, context)).pendingIn(ranges)
  return yield* remove(queue.topic, new Map([[queue, offsetsOf(pending)]]), context)
}

const handleResend: SlicedHandler = function* (request, context) {
  const { group, queue, ranges } = selectionOf(request, context)
  if (queue === undefined) return countResponse(0)
  if (busyQueues.has(queue)) {
    const reason = `another request is resending dead letters of ${group}`
    throw new RequestError(ResponseCode.SYSTEM_BUSY, reason)
  }
  busyQueues.add(queue)
  try {
    return yield* exclusively(context, queue.topic, resend(request, group, queue, ranges, context))
  } finally {
    busyQueues.delete(queue)
  }
}

/** Resends one batch. `nextOffset` in the response tells where the ranges continue. */
function* resend(
  request: BrokerRequest,
  group: string,
  queue: QueueView,
  ranges: readonly OffsetRange[],
  context: ConsumingContext,
): Steps<Response> {
  const { letters, next } = yield* readBatch(queue, ranges, context)
  if (letters.length === 0) return countResponse(0)
  authorizeOrigins(request, letters, context)
  const copies: ResentCopy[] = []
  for (const { bytes } of letters) {
    const letter = new MessageView(bytes)
    const copy = yield* loaded(context, () =>
      resentCopy(letter, group, request.ext.consumeMode, context),
    )
    if (copy.poppedTopic) authorize(request, topicNeed(copy.poppedTopic, ['Sub']), context)
    copies.push(copy)
    yield
  }
  const resent = unionOf(letters.map(({ offset }) => [offset, offset + 1]))
  const removal = new Map([[queue, resent]])
  // If the removal were rejected only afterwards, each attempt would add duplicates.
  afterRemoval(queue.topic, removal, context)
  yield
  yield* append(copies, context)
  yield* remove(queue.topic, removal, context)
  return countResponse(letters.length, next)
}

/** Returns when all copies have committed. @throws RequestError */
function* append(copies: readonly ResentCopy[], context: ConsumingContext): Steps {
  for (const ofTopic of Map.groupBy(copies, ({ target }) => target.topic).values()) {
    for (const { target } of ofTopic) {
      const failure = yield* callback<ChangeFailure>((done) => {
        if (prepareTarget(context, target, done)) done(undefined)
      })
      if (failure !== undefined) throw changeError(failure)
    }
    requireServing(context)
    const bytes = Buffer.concat(ofTopic.map((copy) => copy.bytes))
    const result = yield* callback<AppendResult>((done) =>
      appendRetries(context, ofTopic[0]!.target, bytes, done),
    )
    if (!result.ok) throw appendFailure(result.code)
  }
}

export const DEAD_LETTER_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map<number, AnyHandler>([
  [RequestCode.GET_DEAD_LETTERS, handleGetDeadLetters],
  [RequestCode.RESEND_DEAD_LETTERS, handleResend],
  [RequestCode.DISCARD_DEAD_LETTERS, handleDiscard],
])
