/**
 * SendMessage, RecallMessage and EndTransaction. The id of a transaction holds what its end needs,
 * so any node can end it, also after this one is gone.
 */
import type { MessageWriter } from '@ringledger/grpc'
import {
  formatProperties,
  parseOffsetMessageId,
  RequestCode,
  ResponseCode,
  SystemTopic,
} from '@ringledger/protocol'
import { nameIn } from '../../shared/grpc/fields.ts'
import { readMessage, type SentMessage } from '../../shared/grpc/sent-messages.ts'
import {
  commonStatus,
  GrpcCode,
  GrpcError,
  type Status,
  statusOf,
  writeStatus,
} from '../../shared/grpc/status.ts'
import type { Answer } from '../context/request.ts'
import type { GrpcCall } from './grpc-call.ts'
import { queueOfGroup } from './queue-choice.ts'

const ANY_QUEUE = -1
const DEFAULT_QUEUES = 4
const MAX_MESSAGES = 1_024
const COMMIT = 8
const ROLLBACK = 12
const RESOLUTIONS: Readonly<Record<number, number>> = { 1: COMMIT, 2: ROLLBACK }
const FROM_CHECK = 2

interface SendResult {
  readonly status: Status
  readonly id: string
  readonly offset: number
  readonly transactionId: string
  readonly recallHandle: string
}

export function sendMessage(call: GrpcCall): void {
  const { fields } = call
  const messages: SentMessage[] = []
  while (fields.next()) if (fields.number === 1) messages.push(readMessage(fields.inside()))
  if (messages.length === 0 || messages.length > MAX_MESSAGES) {
    throw new GrpcError(GrpcCode.MESSAGE_CORRUPTED, `a call has 1 to ${MAX_MESSAGES} messages`)
  }
  const results: SendResult[] = []
  let waiting = messages.length
  for (const [place, sent] of messages.entries()) {
    const { id } = sent
    call.ask(
      RequestCode.SEND_MESSAGE,
      headerOf(sent, call),
      (answer) => {
        results[place] = resultOf(id, answer)
        waiting -= 1
        if (waiting === 0) replyResults(call, messages[0]?.topic ?? '', results)
      },
      sent.body,
    )
  }
}

function headerOf(sent: SentMessage, call: GrpcCall): Record<string, string> {
  const { topic, properties, sysFlag } = sent
  const config = call.context.topics.get(topic)
  const group = properties.get('__SHARDINGKEY')
  const queueId =
    group === undefined || config === undefined
      ? ANY_QUEUE
      : queueOfGroup(group, config.writeQueueNums)
  return {
    producerGroup: topic,
    topic,
    defaultTopic: SystemTopic.AUTO_CREATE_TOPIC_KEY,
    defaultTopicQueueNums: String(DEFAULT_QUEUES),
    queueId: String(queueId),
    sysFlag: String(sysFlag),
    bornTimestamp: String(sent.bornMs || call.context.clock.wallMs()),
    flag: '0',
    properties: formatProperties(properties),
    reconsumeTimes: '0',
    batch: 'false',
  }
}

function resultOf(id: string, answer: Answer): SendResult {
  const { ext = {} } = answer
  const isStored = answer.code === ResponseCode.SUCCESS
  const offset = Number(ext.queueOffset ?? 0)
  return {
    status: statusOf(answer),
    id,
    offset,
    transactionId: isStored
      ? transactionIdOf(id, offset, parseOffsetMessageId(ext.msgId ?? '').physicalOffset)
      : '',
    recallHandle: ext.recallHandle ?? '',
  }
}

/** The unique key, and where the message is: in its queue, and in the log. */
export function transactionIdOf(
  id: string,
  queueOffset: string | number,
  physicalOffset: string | number,
): string {
  return `${id}:${queueOffset}:${physicalOffset}`
}

/** For the thread with the client's socket, which can then do without this one. */
function queuesExt({ context }: GrpcCall, topic: string): Record<string, string> {
  return { topic, writeQueues: String(context.topics.get(topic)?.writeQueueNums ?? 0) }
}

function replyResults(call: GrpcCall, topic: string, results: readonly SendResult[]): void {
  const status = commonStatus(results.map((result) => result.status))
  const write = (writer: MessageWriter): void => {
    for (const result of [...results].reverse()) {
      const from = writer.sizeBytes
      if (result.recallHandle !== '') writer.text(5, result.recallHandle)
      writer.int(4, result.offset)
      if (result.transactionId !== '') writer.text(3, result.transactionId)
      writeStatus(writer.text(2, result.id), result.status).wrap(2, from)
    }
  }
  // A rejected sender learns nothing about the topic.
  const isStored = results[0]?.status.code === GrpcCode.OK
  call.reply(status, write, isStored ? queuesExt(call, topic) : undefined)
}

export function recallMessage(call: GrpcCall): void {
  const { fields } = call
  let topic = ''
  let recallHandle = ''
  while (fields.next()) {
    if (fields.number === 1) topic = nameIn(fields)
    else if (fields.number === 2) recallHandle = fields.text()
  }
  const ext = { producerGroup: topic, topic, recallHandle }
  call.ask(RequestCode.RECALL_MESSAGE, ext, (answer) => {
    call.reply(statusOf(answer), (writer) => writer.text(2, answer.ext?.msgId ?? ''))
  })
}

export function endTransaction(call: GrpcCall): void {
  const { fields } = call
  let topic = ''
  let transactionId = ''
  let resolution = 0
  let source = 0
  while (fields.next()) {
    if (fields.number === 1) topic = nameIn(fields)
    else if (fields.number === 3) transactionId = fields.text()
    else if (fields.number === 4) resolution = fields.value
    else if (fields.number === 5) source = fields.value
  }
  const [, key, halfOffset, physicalOffset] = /^(.+):(\d+):(\d+)$/.exec(transactionId) ?? []
  if (key === undefined || halfOffset === undefined || physicalOffset === undefined) {
    const reason = `'${transactionId}' is no transaction of this broker`
    throw new GrpcError(GrpcCode.INVALID_TRANSACTION_ID, reason)
  }
  const ext = {
    producerGroup: topic,
    topic,
    tranStateTableOffset: halfOffset,
    commitLogOffset: physicalOffset,
    commitOrRollback: String(RESOLUTIONS[resolution] ?? 0),
    fromTransactionCheck: String(source === FROM_CHECK),
    msgId: key,
    transactionId: key,
  }
  call.ask(RequestCode.END_TRANSACTION, ext, (answer) => call.reply(statusOf(answer)))
}
