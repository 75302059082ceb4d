/** Finds messages by key on every broker group of a topic, also those that have not reached it. */

import { pushAll } from '@ringledger/base'
import { RequestCode, SystemTopic } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { AdminError, isUnsupported, RejectedError } from '../client/errors.ts'
import { type MessageFacts, readMessages } from '../queries/messages.ts'
import { respondingAddresses, routeOf } from '../queries/queries.ts'
import { QUERY_LIMIT, type QueryFields, QueryPages } from '../queries/query-pages.ts'

/** Java's Long.MAX_VALUE, which means "no end". */
export const NO_END = 9_223_372_036_854_775_807n

export const UNIQUE_KEY_LIMIT = 32

export type Hold = 'TIMER' | 'DELAY' | 'TRANSACTION'
/** With `heldAs`, the message is not in its topic: it is pending, or was recalled or rolled back. */
export type FoundMessage = MessageFacts & { readonly heldAs?: Hold | undefined }

const HOLDS: Readonly<Record<string, Hold>> = {
  [SystemTopic.TIMER]: 'TIMER',
  [SystemTopic.SCHEDULE]: 'DELAY',
  [SystemTopic.TRANS_HALF]: 'TRANSACTION',
  [SystemTopic.TRANS_CHECK_MAX_TIME]: 'TRANSACTION',
}

export function holdOf({ topic }: MessageFacts): Hold | undefined {
  return Object.hasOwn(HOLDS, topic) ? HOLDS[topic] : undefined
}

/**
 * The messages in the topic itself, up to `maxNum` of each broker group. `remarks` gets the reasons
 * why there may be more.
 */
export async function query(
  admin: Admin,
  topic: string,
  fields: QueryFields,
  remarks: string[] = [],
): Promise<MessageFacts[]> {
  const messages: MessageFacts[] = []
  const maxNum = Number(fields.maxNum)
  for (const address of respondingAddresses((await routeOf(admin, topic)).brokers)) {
    const pages = new QueryPages(admin, address, { topic, ...fields })
    const own: MessageFacts[] = []
    // One more than wanted shows whether there are more.
    while (pages.rest === 'more' && own.length <= maxNum) pushAll(own, await pages.next())
    const [loss] = pages.remarks
    // An empty result would say that there is no such message.
    if (own.length === 0 && loss !== undefined) throw new AdminError(loss)
    pushAll(messages, own.slice(0, maxNum))
    pushAll(remarks, [...pages.remarks])
    const isFull = pages.rest === 'unpaged' && own.length >= Math.min(maxNum, QUERY_LIMIT)
    if (own.length > maxNum) remarks.push(`${address} has more than these ${maxNum} messages`)
    else if (isFull || pages.rest === 'cut') remarks.push(`${address} may have older messages too`)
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
  // These come first, so that a message is found if it is delivered in between.
  const held = await heldCopies(admin, topic, fields, remarks)
  const found = await query(admin, topic, fields, remarks)
  return [...found, ...(await undelivered(admin, topic, held, found))]
}

/** The timer, delayed and half messages with a key, whatever their outcome. */
export async function heldCopies(
  admin: Admin,
  topic: string,
  fields: QueryFields,
  remarks: string[],
): Promise<MessageFacts[]> {
  const held: MessageFacts[] = []
  for (const address of respondingAddresses((await routeOf(admin, topic)).brokers)) {
    try {
      const request = { code: RequestCode.QUERY_HELD_MESSAGES, ext: { topic, ...fields } }
      const own = readMessages((await admin.invokeBroker(address, request)).body)
      pushAll(held, own)
      if (own.length < Math.min(Number(fields.maxNum), QUERY_LIMIT)) continue
      const newest = `the newest ${own.length} timer, delayed and half messages`
      remarks.push(`${address} has searched only ${newest} for those that are undelivered`)
    } catch (error) {
      // A consumer may search its topic, but needs more to see what is not delivered.
      const isDenied = error instanceof RejectedError && error.isAccessDenied
      if (!isDenied && !isUnsupported(error)) throw error
    }
  }
  return held
}

/** Those of `held` of which neither `found` nor the rest of the topic has a copy. */
export async function undelivered(
  admin: Admin,
  topic: string,
  held: readonly MessageFacts[],
  found: readonly MessageFacts[],
): Promise<FoundMessage[]> {
  const seen = [...found]
  const left: FoundMessage[] = []
  for (const message of held) {
    if (seen.some((other) => isSameMessage(other, message))) continue
    seen.push(message)
    // Its delivered copy may lie beyond the time range or the maximum number of results.
    const copies = await query(admin, topic, byUniqueKey(message.messageId))
    if (copies.some((copy) => isSameMessage(copy, message))) continue
    left.push({ ...message, heldAs: holdOf(message) })
  }
  return left
}

export function byUniqueKey(key: string): QueryFields {
  const times = { beginTimestamp: 0, endTimestamp: NO_END }
  return { key, maxNum: UNIQUE_KEY_LIMIT, ...times, _UNIQUE_KEY_QUERY: true, indexType: 'U' }
}

export function isSameMessage(left: MessageFacts, right: MessageFacts): boolean {
  return left.messageId === right.messageId && left.bodyCrc === right.bodyCrc
}
