/**
 * The requests of Java's remoting producer. It checks no promise of the brokers: its callers do.
 * Invariant: the flags and the request code of a send follow from its messages.
 */

import {
  formatProperties,
  MessageSysFlag,
  parseOffsetMessageId,
  type RemotingCommand,
  RequestCode,
} from '@ringledger/protocol'
import { sendRequest } from '../requests.ts'
import type { Fields, Request } from './client.ts'

const { TRANSACTION_PREPARED_TYPE, TRANSACTION_COMMIT_TYPE, TRANSACTION_ROLLBACK_TYPE } =
  MessageSysFlag

export interface Draft {
  readonly body: string
  readonly properties: Readonly<Record<string, string>>
}

export function producerHeartbeat(clientId: string, group = 'P'): Request {
  const body = { clientID: clientId, producerDataSet: [{ groupName: group }] }
  return { code: RequestCode.HEART_BEAT, body }
}

/** Several messages are a batch. */
export function sendOf(topic: string, drafts: readonly Draft[], fields: Fields = {}): Request {
  const [first] = drafts as [Draft]
  if (drafts.length > 1) {
    const body = Buffer.concat(drafts.map(batchEntryOf))
    const request = sendRequest(topic, body, { i: '', m: true, ...fields })
    return { ...request, code: RequestCode.SEND_BATCH_MESSAGE }
  }
  const f = first.properties.TRAN_MSG === undefined ? 0 : TRANSACTION_PREPARED_TYPE
  return sendRequest(topic, first.body, { f, i: propertiesOf(first), m: false, ...fields })
}

/** Where the half message is that this response has acknowledged. */
export function halfOf({ ext: { msgId = '', queueOffset = '' } }: RemotingCommand): Fields {
  const commitLogOffset = parseOffsetMessageId(msgId).physicalOffset
  return { tranStateTableOffset: queueOffset, commitLogOffset }
}

/** Where the half message is that a broker checks back. */
export function checkedHalfOf({ ext }: RemotingCommand): Fields {
  const { tranStateTableOffset = '', commitLogOffset = '' } = ext
  return { tranStateTableOffset, commitLogOffset, fromTransactionCheck: true }
}

export function endOf(msgId: string, commits: boolean, half: Fields, producerGroup = 'P'): Request {
  const commitOrRollback = commits ? TRANSACTION_COMMIT_TYPE : TRANSACTION_ROLLBACK_TYPE
  const ext = { producerGroup, msgId, commitOrRollback, ...half }
  return { code: RequestCode.END_TRANSACTION, ext }
}

function propertiesOf({ properties }: Draft): string {
  return formatProperties(new Map(Object.entries(properties)))
}

function batchEntryOf(draft: Draft): Buffer {
  const properties = propertiesOf(draft)
  const entry = Buffer.alloc(22 + draft.body.length + properties.length)
  entry.writeInt32BE(entry.length, 0)
  entry.writeInt32BE(draft.body.length, 16)
  entry.write(draft.body, 20)
  entry.writeInt16BE(properties.length, 20 + draft.body.length)
  entry.write(properties, 22 + draft.body.length)
  return entry
}
