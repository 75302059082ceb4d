/** Parses the header of a send or a reply, with full field names (10, 324) or single letters. */
import {
  DEDUPLICATE_EACH_FIELD,
  extBool,
  extInt,
  extLong,
  RequestCode,
  requireExt,
} from '@ringledger/protocol'
import type { BrokerRequest, Ticket } from '../../common/context/request.ts'
import type { Append } from './joint-append.ts'
import type { StoredSend } from './stored-send.ts'

export interface SendRequest {
  readonly producerGroup: string
  readonly topic: string
  readonly defaultTopic: string
  readonly defaultTopicQueueNums: number
  /** Below 0: the broker picks one. */
  readonly queueId: number
  readonly sysFlag: number
  readonly bornTimestampMs: number
  /** The message's user flag. */
  readonly flag: number
  readonly properties: string
  readonly reconsumeTimes: number
  /** The consumer's retry limit for a message that it sends back. */
  readonly maxReconsumeTimes: number | undefined
  readonly batch: boolean
  /** Of a batch. */
  readonly deduplicatesEach?: boolean
}

const HAS_LONG_NAMES: ReadonlySet<number> = new Set<number>([
  RequestCode.SEND_MESSAGE,
  RequestCode.SEND_REPLY_MESSAGE,
])

/** A send whose topic may still have to be created. */
export interface PendingSend {
  readonly send: Omit<SendRequest, 'properties'>
  readonly ticket: Ticket
  readonly version: number
  readonly body: Buffer
  readonly properties: Map<string, string>
  /** Only from an SQS client. The property alone may be inherited from another message. */
  readonly deduplicationId?: string | undefined
  /** Set if the message is appended together with the others of its call. */
  readonly append?: Append | undefined
  /** Gets the result. A failure goes to the ticket. */
  readonly onStored: (stored: StoredSend) => void
}

interface FieldNames {
  readonly producerGroup: string
  readonly topic: string
  readonly defaultTopic: string
  readonly defaultTopicQueueNums: string
  readonly queueId: string
  readonly sysFlag: string
  readonly bornTimestamp: string
  readonly flag: string
  readonly properties: string
  readonly reconsumeTimes: string
  readonly maxReconsumeTimes: string
  readonly batch: string
}

const LONG_NAMES: FieldNames = {
  producerGroup: 'producerGroup',
  topic: 'topic',
  defaultTopic: 'defaultTopic',
  defaultTopicQueueNums: 'defaultTopicQueueNums',
  queueId: 'queueId',
  sysFlag: 'sysFlag',
  bornTimestamp: 'bornTimestamp',
  flag: 'flag',
  properties: 'properties',
  reconsumeTimes: 'reconsumeTimes',
  maxReconsumeTimes: 'maxReconsumeTimes',
  batch: 'batch',
}

const LETTERS: FieldNames = {
  producerGroup: 'a',
  topic: 'b',
  defaultTopic: 'c',
  defaultTopicQueueNums: 'd',
  queueId: 'e',
  sysFlag: 'f',
  bornTimestamp: 'g',
  flag: 'h',
  properties: 'i',
  reconsumeTimes: 'j',
  maxReconsumeTimes: 'l',
  batch: 'm',
}

/** @throws LedgerError BAD_REQUEST when a required field is missing or is not a number. */
export function readSendRequest(request: BrokerRequest): SendRequest {
  const { ext, code } = request
  const names = HAS_LONG_NAMES.has(code) ? LONG_NAMES : LETTERS
  const hasMax = ext[names.maxReconsumeTimes] !== undefined
  return {
    producerGroup: requireExt(ext, names.producerGroup),
    topic: requireExt(ext, names.topic),
    defaultTopic: requireExt(ext, names.defaultTopic),
    defaultTopicQueueNums: extInt(ext, names.defaultTopicQueueNums),
    queueId: extInt(ext, names.queueId),
    sysFlag: extInt(ext, names.sysFlag),
    bornTimestampMs: extLong(ext, names.bornTimestamp),
    flag: extInt(ext, names.flag),
    properties: ext[names.properties] ?? '',
    reconsumeTimes: extInt(ext, names.reconsumeTimes, 0),
    maxReconsumeTimes: hasMax ? extInt(ext, names.maxReconsumeTimes) : undefined,
    batch: code === RequestCode.SEND_BATCH_MESSAGE || extBool(ext, names.batch, false),
    deduplicatesEach: extBool(ext, DEDUPLICATE_EACH_FIELD, false),
  }
}
