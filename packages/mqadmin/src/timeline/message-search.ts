/** Finds messages by key on every broker group of a topic, also those that have not reached it. */

import { pushAll } from '@ringledger/base'
import { RequestCode, ResponseCode, SystemTopic } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { isUnsupported, RejectedError } from '../client/errors.ts'
import { type MessageFacts, readMessages } from '../queries/messages.ts'
import { respondingAddresses, routeOf } from '../queries/queries.ts'

/** Java's Long.MAX_VALUE, which means "no end". */
export const NO_END = 9_223_372_036_854_775_807n

export const UNIQUE_KEY_LIMIT = 32
/** A broker searches a topic's history for up to 15 s. */
const QUERY_TIMEOUT_MS = 18_000

export type Hold = 'TIMER' | 'DELAY' | 'TRANSACTION'
/** With `heldAs`, the message is not in its topic: it is pending, or was recalled or rolled back. */
export type FoundMessage = MessageFacts & { readonly heldAs?: Hold | undefined }
type QueryFields = Record<string, string | number | bigint | boolean | undefined>

const HOLDS: Readonly<Record<string, Hold>> = {
  [SystemTopic.TIMER]: 'TIMER',
  [SystemTopic.SCHEDULE]: 'DELAY',
  [SystemTopic.TRANS_HALF]: 'TRANSACTION',
  [SystemTopic.TRANS_CHECK_MAX_TIME]: 'TRANSACTION',
}

export function holdOf({ topic }: MessageFacts): Hold | undefined {
  return Object.hasOwn(HOLDS, topic) ? HOLDS[topic] : undefined
}

/** The messages in the topic itself. `remarks` gets the reasons why there may be more. */
export async function query(
  admin: Admin,
  topic: string,
  fields: QueryFields,
  remarks: string[] = [],
): Promise<MessageFacts[]> {
  const messages: MessageFacts[] = []
  for (const address of respondingAddresses((await routeOf(admin, topic)).brokers)) {
    const response = await admin.invokeBroker(address, {
      code: RequestCode.QUERY_MESSAGE,
      ext: { topic, ...fields },
      accept: [ResponseCode.QUERY_NOT_FOUND],
      timeoutMs: QUERY_TIMEOUT_MS,
    })
    if (response.code !== ResponseCode.SUCCESS) continue
    pushAll(messages, readMessages(response.body))
    if (response.remark) remarks.push(`${address}: ${response.remark}`)
  }
  return messages
}

/** Adds the timer, delayed and half messages of which the topic has no copy, once each. */
export async function queryWithHeld(
  admin: Admin,
  topic: string,
  fields: QueryFields,
  remarks: string[] = [],
): Promise<FoundMessage[]> {
  const held: MessageFacts[] = []
  // These come first, so that a message is found if it is delivered in between.
  for (const address of respondingAddresses((await routeOf(admin, topic)).brokers)) {
    try {
      const request = { code: RequestCode.QUERY_HELD_MESSAGES, ext: { topic, ...fields } }
      pushAll(held, readMessages((await admin.invokeBroker(address, request)).body))
    } catch (error) {
      // A consumer may search its topic, but needs more to see what is not delivered.
      const isDenied = error instanceof RejectedError && error.isAccessDenied
      if (!isDenied && !isUnsupported(error)) throw error
    }
  }
  const found: FoundMessage[] = await query(admin, topic, fields, remarks)
  const seen = [...found]
  for (const message of held) {
    if (seen.some((other) => isSameMessage(other, message))) continue
    seen.push(message)
    // Its delivered copy may lie beyond the time range or the maximum number of results.
    const copies = await query(admin, topic, byUniqueKey(message.messageId))
    if (copies.some((copy) => isSameMessage(copy, message))) continue
    found.push({ ...message, heldAs: holdOf(message) })
  }
  return found
}

export function byUniqueKey(key: string): QueryFields {
  const times = { beginTimestamp: 0, endTimestamp: NO_END }
  return { key, maxNum: UNIQUE_KEY_LIMIT, ...times, _UNIQUE_KEY_QUERY: true, indexType: 'U' }
}

export function isSameMessage(left: MessageFacts, right: MessageFacts): boolean {
  return left.messageId === right.messageId && left.bodyCrc === right.bodyCrc
}
