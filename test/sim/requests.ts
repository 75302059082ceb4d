/** Sends and pulls for simulated remoting clients, which name only the fields that they vary. */
import { decodeMessage, PullSysFlag, RequestCode, type StoredMessage } from '@ringledger/protocol'
import type { Fields } from './clients/client.ts'

/** With a default topic that creates nothing. */
export function sendRequest(topic: string, body: string | Buffer, fields: Fields = {}) {
  const ext = { a: 'P', b: topic, c: 'none', d: 2, e: 0, f: 0, g: 1, h: 0, ...fields }
  return { code: RequestCode.SEND_MESSAGE_V2, ext, body }
}

/** By default, it has its own subscription to all tags, and neither commits nor waits. */
export function pullFields(fields: Fields): Fields {
  return {
    ...{ queueOffset: 0, maxMsgNums: 32, commitOffset: 0, suspendTimeoutMillis: 0 },
    ...{ sysFlag: PullSysFlag.SUBSCRIPTION, subscription: '*', subVersion: 0 },
    ...fields,
  }
}

export function pullRequest(fields: Fields) {
  return { code: RequestCode.PULL_MESSAGE, ext: pullFields({ queueId: 0, ...fields }) }
}

export function messagesIn(body: Buffer): StoredMessage[] {
  const messages: StoredMessage[] = []
  for (let at = 0; at < body.length; at += body.readInt32BE(at)) {
    messages.push(decodeMessage(body, at))
  }
  return messages
}
