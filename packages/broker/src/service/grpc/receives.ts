/**
 * ReceiveMessage: a pop, whose messages are turned into those of gRPC. A message that was tried as
 * often as its group allows goes to the dead letters instead.
 */

import { type Fields, MessageWriter } from '@ringledger/grpc'
import { msgTotalSize, PropertyName, RequestCode, ResponseCode } from '@ringledger/protocol'
import { nameIn, timeIn } from '../../shared/grpc/fields.ts'
import {
  GrpcCode,
  missesNotFound,
  OK,
  type Status,
  statusOf,
  writeStatus,
} from '../../shared/grpc/status.ts'
import type { Answer } from '../context/request.ts'
import { topicMark } from '../pop/receipt.ts'
import { boundTopicOf } from '../topics/lite-names.ts'
import { forwardToDeadLetters, giveBack } from './acknowledgements.ts'
import { type GrpcCall, statusMessage } from './grpc-call.ts'
import { MessageView, systemProperty } from './message-view.ts'
import { type Handle, readHandle } from './receipts.ts'
import { writeMessage } from './stored-messages.ts'

const TAG = 'TAG'
const SQL = 'SQL92'
const SQL_TYPE = 2
const MIN_POLL_MS = 0
const MAX_POLL_MS = 20_000
/**
 * A push consumer that ends waits for the answers to its last polls, and tells the broker after
 * that. So polls are short, unless that means more empty answers a second than these.
 */
const SHORT_POLL_MS = 2_000
const EMPTY_ANSWERS_A_SECOND = 100
/** What the answer needs on its way, before the client's own time is over. */
const ANSWER_MS = 200
/**
 * Push consumers leave it to the broker how long a message is theirs, and it is renewed for them,
 * for the first time after four seconds. If a leader dies before its answer arrives, nobody does,
 * and others get the message after this time. A consumer of the leader that died has so long for
 * what it got last.
 */
const RENEWED_MS = 10_000
/** A new group begins with what comes from now on, as with the proxy. */
const FROM_LAST = '1'
const NOTHING = { code: GrpcCode.MESSAGE_NOT_FOUND, text: 'there is no new message' }
const ENDED_EARLY = { code: GrpcCode.INTERNAL_SERVER_ERROR, text: 'the poll has ended early' }

const UNIQ_KEY = systemProperty(PropertyName.UNIQ_KEY)
const POP_CK = systemProperty(PropertyName.POP_CK)
const LITE_TOPIC = systemProperty(PropertyName.LITE_TOPIC)
const QUEUE_OFFSETS = systemProperty(PropertyName.INNER_MULTI_QUEUE_OFFSET)

/** Each answer is made, and copied to its place, before the next one. */
const writer = new MessageWriter()
const view = new MessageView()

interface ReceiveRequest {
  group: string
  topic: string
  queueId: number
  expression: string
  expressionType: string
  maxMessages: number
  invisibleMs: number
  isRenewed: boolean
  pollMs: number | undefined
  attemptId: string
}

export function receiveMessage(call: GrpcCall): void {
  const wanted = readRequest(call.fields)
  const { group, topic } = wanted
  // The pop creates a new group, once it is authorized.
  const config = call.context.subscriptionGroups.get(group)
  const isLite = boundTopicOf(config) === topic
  const isOrdered = config?.consumeMessageOrderly ?? false
  const ext: Record<string, string> = {
    clientId: call.clientId,
    consumerGroup: group,
    topic,
    queueId: String(isOrdered ? wanted.queueId : -1),
    maxMsgNums: String(wanted.maxMessages),
    invisibleTime: String(wanted.isRenewed ? RENEWED_MS : wanted.invisibleMs),
    pollTime: String(Math.floor(pollTimeOf(call, wanted))),
    initMode: FROM_LAST,
    expType: wanted.expressionType,
    exp: wanted.expression,
    order: String(isOrdered),
  }
  if (wanted.attemptId !== '') ext.attemptId = wanted.attemptId
  if (isLite) {
    ext.maxMsgNum = String(wanted.maxMessages)
  }
  const code = isLite ? RequestCode.POP_LITE_MESSAGE : RequestCode.POP_MESSAGE
  call.ask(code, ext, (answer) => replyPopped(call, wanted, answer))
}

function pollTimeOf({ context, leftMs }: GrpcCall, { pollMs, isRenewed }: ReceiveRequest): number {
  const limitMs = leftMs - ANSWER_MS
  const wantedMs = Math.max(MIN_POLL_MS, Math.min(pollMs ?? limitMs, limitMs, MAX_POLL_MS))
  if (!isRenewed) return wantedMs
  const waiting = context.heldPops.size + context.liteClients.heldCount
  return Math.min(wantedMs, Math.max(SHORT_POLL_MS, (1_000 * waiting) / EMPTY_ANSWERS_A_SECOND))
}

function readRequest(fields: Fields): ReceiveRequest {
  const request: ReceiveRequest = {
    group: '',
    topic: '',
    queueId: -1,
    expression: '*',
    expressionType: TAG,
    maxMessages: 1,
    invisibleMs: 0,
    isRenewed: false,
    pollMs: undefined,
    attemptId: '',
  }
  while (fields.next()) {
    if (fields.number === 1) request.group = nameIn(fields)
    else if (fields.number === 2) readQueue(fields.inside(), request)
    else if (fields.number === 3) readFilter(fields.inside(), request)
    else if (fields.number === 4) request.maxMessages = fields.value
    else if (fields.number === 5) request.invisibleMs = timeIn(fields)
    else if (fields.number === 6) request.isRenewed = fields.value === 1
    else if (fields.number === 7) request.pollMs = timeIn(fields)
    else if (fields.number === 8) request.attemptId = fields.text()
  }
  return request
}

function readQueue(queue: Fields, request: ReceiveRequest): void {
  request.queueId = 0
  while (queue.next()) {
    if (queue.number === 1) request.topic = nameIn(queue)
    else if (queue.number === 2) request.queueId = queue.signed()
  }
}

function readFilter(filter: Fields, request: ReceiveRequest): void {
  while (filter.next()) {
    if (filter.number === 1) request.expressionType = filter.value === SQL_TYPE ? SQL : TAG
    else if (filter.number === 2) request.expression = filter.text()
  }
}

function replyPopped(call: GrpcCall, wanted: ReceiveRequest, answer: Answer): void {
  const found = new PoppedMessages(call, wanted, answer)
  if (call.isCancelled) {
    for (const start of found.starts) giveBack(call, wanted.group, found.read(start).place())
    call.replyAll([])
    return
  }
  const maxAttempts = attemptsOf(call, wanted.group)
  const renewed: string[] = []
  const dead: { readonly id: string; readonly place: Handle }[] = []
  writer.begin().time(3, call.context.clock.wallMs()).prefix(0)
  const emptyBytes = writer.sizeBytes
  for (const start of found.starts.reverse()) {
    const { message, handle, attempt } = found.read(start)
    if (maxAttempts !== undefined && attempt > maxAttempts) {
      dead.push({ id: message.text(UNIQ_KEY) ?? '', place: found.place() })
      continue
    }
    const from = writer.sizeBytes
    const { invisibleMs } = found
    writeMessage(writer, message, { topic: wanted.topic, handle, invisibleMs, attempt })
    writer.wrap(2, from).prefix(from)
    if (wanted.isRenewed) renewed.push(handle)
  }
  if (writer.sizeBytes === emptyBytes) {
    const isEmpty =
      answer.code === ResponseCode.SUCCESS || answer.code === ResponseCode.POLLING_TIMEOUT
    call.replyAll([statusMessage(isEmpty ? emptyStatus(call, wanted) : statusOf(answer))])
  } else {
    const from = writer.sizeBytes
    writeStatus(writer, OK).prefix(from)
    const ext = wanted.isRenewed ? { renewed: renewedText(wanted, renewed) } : undefined
    call.replyAll([writer.finish()], ext)
  }
  for (const { id, place } of dead.reverse()) {
    forwardToDeadLetters(call, wanted.group, place, id, () => {})
  }
}

/** After OK a client asks again without a pause, so the poll must have taken a while. */
function emptyStatus(call: GrpcCall, wanted: ReceiveRequest): Status {
  if (!wanted.isRenewed || !missesNotFound(call.request.ext.language)) return NOTHING
  const hasWaited = !call.context.held.isDraining && pollTimeOf(call, wanted) >= SHORT_POLL_MS
  return hasWaited ? OK : ENDED_EARLY
}

/** For the node with the client's connection, which renews them. */
function renewedText({ group, topic }: ReceiveRequest, handles: readonly string[]): string {
  return JSON.stringify({ group, topic, handles })
}

/** How often a message may be tried; undefined: for ever. */
function attemptsOf({ context }: GrpcCall, group: string): number | undefined {
  const retries = context.subscriptionGroups.get(group)?.retryMaxTimes ?? -1
  return retries < 0 ? undefined : retries + 1
}

/** The messages in the answer to a pop. One of them is read at a time. */
class PoppedMessages {
  /** Where they begin. */
  readonly starts: number[] = []
  readonly invisibleMs: number
  readonly message: MessageView = view
  handle = ''
  /** 1 for the first time. */
  attempt = 1
  readonly #bytes: Buffer
  readonly #call: GrpcCall
  readonly #wanted: ReceiveRequest
  readonly #ext: Readonly<Record<string, string>>
  readonly #firstOffsets: ReadonlyMap<string, string>
  readonly #counts: ReadonlyMap<string, string> | undefined
  /** The messages of a queue stand together, and their handles begin alike. */
  #queueId = -1
  #topic = ''
  #mark = ''
  #begin = ''

  constructor(call: GrpcCall, wanted: ReceiveRequest, { code, body, ext = {} }: Answer) {
    this.#call = call
    this.#wanted = wanted
    this.#ext = ext
    this.#bytes = code === ResponseCode.SUCCESS && body !== undefined ? body : Buffer.alloc(0)
    this.#firstOffsets = pairsIn(ext.startOffsetInfo)
    this.#counts = ext.orderCountInfo === undefined ? undefined : pairsIn(ext.orderCountInfo)
    this.invisibleMs = Number(ext.invisibleTime ?? 0)
    const { length } = this.#bytes
    for (let at = 0; at < length; at += msgTotalSize(this.#bytes, at)) this.starts.push(at)
  }

  read(start: number): this {
    const message = this.message.read(this.#bytes, start)
    // A lite topic has one queue, which counts its messages by itself.
    const liteOffset = message.has(LITE_TOPIC) ? message.text(QUEUE_OFFSETS) : undefined
    const offset = liteOffset === undefined ? message.queueOffset : Number(liteOffset)
    const queueId = liteOffset === undefined ? message.queueId : 0
    const { topicName } = message
    if (queueId !== this.#queueId || topicName !== this.#topic) {
      this.#beginQueue(topicName, queueId, offset)
    }
    // A message that returned brings the receipt of the topic through which it did.
    const own = message.text(POP_CK)
    this.handle = `${own ?? this.#begin + offset} ${message.physicalOffset}`
    const mark = this.#mark
    const count =
      this.#counts?.get(`${mark} qo${queueId}%${offset}`) ?? this.#counts?.get(`${mark} ${queueId}`)
    this.attempt = (count === undefined ? message.reconsumeTimes : Number(count)) + 1
    return this
  }

  /** Of the message that was read last. */
  place(): Handle {
    return readHandle(this.handle, this.#wanted.topic, this.#wanted.group)
  }

  #beginQueue(topic: string, queueId: number, offset: number): void {
    this.#topic = topic
    this.#queueId = queueId
    this.#mark = topicMark(topic)
    const { popTime, invisibleTime, reviveQid } = this.#ext
    const first = this.#firstOffsets.get(`${this.#mark} ${queueId}`) ?? offset
    const { brokerName } = this.#call.context.settings
    const times = `${popTime} ${invisibleTime} ${reviveQid}`
    this.#begin = `${first} ${times} ${this.#mark} ${brokerName} ${queueId} `
  }
}

/** `0 3 17;0 4 20` as `0 3` → `17`, `0 4` → `20`. */
function pairsIn(text = ''): Map<string, string> {
  return new Map(
    text.split(';').map((part) => {
      const end = part.lastIndexOf(' ')
      return [part.slice(0, end), part.slice(end + 1)]
    }),
  )
}
