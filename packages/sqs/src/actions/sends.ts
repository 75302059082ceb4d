/**
 * SendMessage and its batch. Invariants: a success means that a broker has committed the message;
 * in a FIFO queue, no entry is stored before the earlier ones of its message group.
 */
import { hash } from 'node:crypto'
import type { ProtoDraft } from '@ringledger/grpc'
import { GrpcCode } from '@ringledger/grpc'
import { SQS_RANGES, SqsAttribute } from '@ringledger/protocol'
import type { User } from '../cluster/broker-group.ts'
import type { Queue } from '../cluster/queues.ts'
import { invalid, SqsError } from '../wire/errors.ts'
import { isXmlText } from '../wire/query.ts'
import { inRange, type Requests, type SentEntry } from '../wire/requests.ts'
import {
  attempted,
  batchResult,
  checkedEntries,
  isJob,
  type Job,
  type Outcome,
  onlyResult,
  outcomesOf,
  settle,
} from './batches.ts'
import type { Caller, Services } from './context.ts'
import {
  checkAttributes,
  digestOf,
  md5,
  newMessageId,
  propertiesOf,
  sequenceNumberOf,
  sizeOf,
  uuidOf,
} from './messages.ts'
import { deduplicatesByGroup, numberOf } from './queue-attributes.ts'

export interface Send extends Job {
  readonly message: ProtoDraft<'Message'>
  /** Part of the result. */
  readonly digests?: object
}

const TOKEN = /^[!-~]{1,128}$/
const TRACE_HEADER = 'AWSTraceHeader'
const MAX_BATCH_BYTES = SQS_RANGES[SqsAttribute.MAX_SIZE].most

export async function sendMessage(
  request: Requests['SendMessage'],
  caller: Caller,
  services: Services,
): Promise<object> {
  return onlyResult(await sendAll(request.QueueUrl, [request], caller, services))
}

export async function sendMessageBatch(
  { QueueUrl, Entries }: Requests['SendMessageBatch'],
  caller: Caller,
  services: Services,
): Promise<object> {
  const entries = checkedEntries(Entries)
  const sizeBytes = entries.reduce(
    (sum, one) => sum + sizeOf(one.MessageBody, one.MessageAttributes),
    0,
  )
  if (sizeBytes > MAX_BATCH_BYTES) {
    const problem = `the batch has ${sizeBytes} bytes, and the limit is ${MAX_BATCH_BYTES}`
    throw new SqsError('BatchRequestTooLong', problem)
  }
  return batchResult(entries, await sendAll(QueueUrl, entries, caller, services))
}

async function sendAll(
  url: string,
  entries: readonly SentEntry[],
  caller: Caller,
  services: Services,
): Promise<Outcome[]> {
  const queue = await services.queues.find(url)
  if (queue.isFifo) for (const entry of entries) checkFifoFields(entry, queue)
  const prepared = entries.map((entry) => attempted(() => sendOf(entry, queue, caller)))
  // A call goes to one broker group, so with several its messages must have the same key.
  const isSpread =
    queue.parts.length < services.cluster.states.length ||
    queue.parts.filter(({ topic }) => topic !== undefined).length > 1
  const byKey = Map.groupBy(prepared.filter(isJob), ({ message }) =>
    isSpread ? message.systemProperties?.messageGroup : undefined,
  )
  const send = queue.isFifo ? storeInTurn : store
  await Promise.all(
    Array.from(byKey.values(), (sends) => send(sends, queue, caller.user, services)),
  )
  const outcomes = outcomesOf(prepared)
  services.messageCounts.sent += outcomes.filter(isJob).length
  return outcomes
}

/** A broker stores a call's messages in order, up to the first failure. Their ids must differ. */
async function storeInTurn(
  sends: readonly Send[],
  queue: Queue,
  user: User,
  services: Services,
): Promise<void> {
  const ids = sends.map(({ message }) => message.systemProperties?.deduplicationId)
  const isCurrent = queue.homes.every((one) => services.cluster.settingsOf(one)?.isCurrent)
  const repeated = isCurrent ? ids.findIndex((id, at) => ids.indexOf(id) < at) : 1
  const [first, rest] =
    repeated < 0 ? [sends, []] : [sends.slice(0, repeated), sends.slice(repeated)]
  await store(first, queue, user, services)
  const failure = outcomesOf(first).find((outcome) => outcome instanceof SqsError)
  if (failure !== undefined) for (const send of rest) send.outcome = following(failure)
  else if (rest.length > 0) await storeInTurn(rest, queue, user, services)
}

/** With the same type, so that it is repeated exactly if the earlier entry is. */
function following({ type, message }: SqsError): SqsError {
  return new SqsError(type, `an earlier entry of its batch has failed: ${message}`)
}

/** Gives each send its outcome. */
export function store(
  sends: readonly Send[],
  queue: Queue,
  user: User,
  { cluster }: Services,
): Promise<void> {
  return settle(cluster, sends, async (open) => {
    const group = cluster.anyOf(queue.homes)
    const messages = open.map(({ message }) => message)
    const [{ status, entries }] = await group.call('SendMessage', { messages }, user)
    if (entries.length !== open.length) throw group.errorOf(status)
    let failure: SqsError | undefined
    return entries.map(({ status, messageId, offset }, at) => {
      if (status.code !== GrpcCode.OK) {
        if (queue.isFifo && failure !== undefined) return following(failure)
        failure = group.errorOf(status)
        return failure
      }
      const SequenceNumber = queue.isFifo ? sequenceNumberOf(offset) : undefined
      return { MessageId: uuidOf(messageId), ...open[at]?.digests, SequenceNumber }
    })
  })
}

/** @throws SqsError */
function sendOf(entry: SentEntry, queue: Queue, caller: Caller): Send {
  const { MessageBody, MessageAttributes, MessageSystemAttributes } = entry
  if (MessageBody === '') throw new SqsError('MissingParameter', 'MessageBody must not be empty')
  if (!isXmlText(MessageBody)) {
    const problem = 'MessageBody has a character that XML does not allow; encode it, as in base64'
    throw new SqsError('InvalidMessageContents', problem)
  }
  if (MessageAttributes !== undefined) checkAttributes(MessageAttributes)
  const [sizeBytes, mostBytes] = [
    sizeOf(MessageBody, MessageAttributes),
    numberOf(queue, 'MaximumMessageSize'),
  ]
  if (sizeBytes > mostBytes) {
    throw invalid(`the message has ${sizeBytes} bytes, and the limit of the queue is ${mostBytes}`)
  }
  const body = Buffer.from(MessageBody)
  const traceHeader = traceHeaderOf(entry) ?? caller.traceHeader
  const group = checkedToken('MessageGroupId', entry.MessageGroupId)
  const id = deduplicationIdOf(entry, body, queue)
  const isScoped = id !== undefined && deduplicatesByGroup(queue)
  const extras = {
    traceHeader,
    messageGroup: queue.isFifo ? undefined : group,
    deduplicationId: isScoped ? id : undefined,
  }
  const { userProperties, tag, keys } = propertiesOf(MessageAttributes, extras)
  const [nowMs, delayMs] = [Date.now(), 1_000 * delaySecondsOf(entry, queue)]
  const systemProperties = {
    tag,
    keys,
    messageId: newMessageId(),
    messageGroup: queue.isFifo ? group : undefined,
    deduplicationId: isScoped ? hash('sha256', `${group} ${id}`) : id,
    bornTimestamp: nowMs,
    deliveryTimestamp: delayMs > 0 ? nowMs + delayMs : undefined,
  }
  const digests = {
    MD5OfMessageBody: md5(body),
    MD5OfMessageAttributes: digestOf(MessageAttributes),
    MD5OfMessageSystemAttributes: digestOf(MessageSystemAttributes),
  }
  return {
    message: { topic: { name: queue.topic }, userProperties, systemProperties, body },
    digests,
  }
}

/** @throws SqsError */
export function checkedToken(name: string, value: string | undefined): string | undefined {
  if (value === undefined || TOKEN.test(value)) return value
  throw invalid(`${name} must have 1 to 128 ASCII letters, digits or punctuation marks`)
}

function traceHeaderOf({ MessageSystemAttributes: given }: SentEntry): string | undefined {
  if (given === undefined || given.size === 0) return undefined
  const header = given.get(TRACE_HEADER)
  if (given.size > 1 || header?.DataType !== 'String') {
    throw invalid(`the only system attribute is ${TRACE_HEADER}, with the DataType String`)
  }
  checkAttributes(given)
  return header.StringValue
}

function delaySecondsOf({ DelaySeconds }: SentEntry, queue: Queue): number {
  if (queue.isFifo) {
    // The broker applies the queue's delay.
    if (!DelaySeconds) return 0
    throw invalid(
      'in a FIFO queue, DelaySeconds is an attribute of the queue, and not of a message',
    )
  }
  const seconds = DelaySeconds ?? numberOf(queue, 'DelaySeconds')
  return inRange('DelaySeconds', seconds, SQS_RANGES[SqsAttribute.DELAY])
}

function deduplicationIdOf(entry: SentEntry, body: Buffer, queue: Queue): string | undefined {
  const id = checkedToken('MessageDeduplicationId', entry.MessageDeduplicationId)
  if (!queue.isFifo) {
    if (id !== undefined) throw invalid('only a FIFO queue takes a MessageDeduplicationId')
    return undefined
  }
  return id ?? hash('sha256', body)
}

/** As in SQS, these fail a whole batch. Few callers look at the entries that have failed. */
function checkFifoFields(entry: SentEntry, { attributes }: Queue): void {
  if (entry.MessageGroupId === undefined) {
    throw new SqsError('MissingParameter', 'a FIFO queue needs a MessageGroupId')
  }
  const hashesBody = attributes[SqsAttribute.CONTENT_DEDUPLICATION] === 'true'
  if (entry.MessageDeduplicationId !== undefined || hashesBody) return
  throw invalid(
    'the message needs a MessageDeduplicationId, or the queue ContentBasedDeduplication',
  )
}
