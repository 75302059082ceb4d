/**
 * Message lookup: VIEW_MESSAGE_BY_ID (33) by offset id, and QUERY_MESSAGE (12) by key, tag or
 * unique key.
 */
import {
  decodeMessage,
  extBool,
  extInt,
  extLong,
  PropertyName,
  ResponseCode,
  requireExt,
  type StoredMessage,
} from '@ringledger/protocol'
import { orWhenPending } from '@ringledger/store'
import { retentionMs } from '@ringledger/store/state'
import { afterReads } from '../../common/context/after-reads.ts'
import { originNeed } from '../../common/context/authorize.ts'
import { holdsOthers } from '../../common/context/holding-topics.ts'
import { type BrokerRequest, RequestError, type Response } from '../../common/context/request.ts'
import { requireKnownCommit } from '../../common/context/store-view.ts'
import { originsOf } from '../../common/messages/origin-topics.ts'
import { readKeptMessage, readStoredMessage } from '../../common/messages/read-message.ts'
import type { Handler, Needs } from '../context.ts'
import { findByTag } from './tag-query.ts'

const MAX_UNIQUE_KEY_RESULTS = 32
const MAX_RESULTS = 64
/** The `indexType` of a query by tag; any other value queries by key. */
const BY_TAG = 'T'
/** Size limit of a response with more than one message. */
const MAX_RESULT_BYTES = 4 * 1024 * 1024

export const handleViewMessage: Handler<'clock' | 'store'> = (request, context) => {
  const offset = extLong(request.ext, 'offset')
  const body = readKeptMessage(context, offset)
  if (body === undefined || isExpired(decodeMessage(body, 0), context)) {
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      `can not find message by the offset, ${offset}`,
    )
  }
  return { code: ResponseCode.SUCCESS, body }
}

export const handleQueryMessage: Handler = (request, context) => {
  const read = (): Response => query(request, context)
  return afterReads(context, request.ticket, read, (response) => response)
}

function query(
  { code, ext, caller }: BrokerRequest,
  context: Needs<'access' | 'clock' | 'store' | 'topics'>,
): Response {
  const topic = requireExt(ext, 'topic')
  const key = requireExt(ext, 'key')
  const byUniqueKey = extBool(ext, '_UNIQUE_KEY_QUERY', false)
  const wanted = extInt(ext, 'maxNum')
  const maxNum = byUniqueKey ? MAX_UNIQUE_KEY_RESULTS : Math.min(Math.max(wanted, 1), MAX_RESULTS)
  const beginMs = extLong(ext, 'beginTimestamp')
  const endMs = extLong(ext, 'endTimestamp')
  const { index } = context.store
  const isTag = ext.indexType === BY_TAG
  const candidates = isTag
    ? findByTag({ topic, tag: key, maxNum, beginMs, endMs }, context).map((physicalOffset) => ({
        physicalOffset,
        read: () => readStoredMessage(context, physicalOffset),
      }))
    : context.store.findByKey(topic, key, maxNum, beginMs, endMs)
  const isDenied = (origin: string): boolean =>
    context.access?.gate.allows(caller, code, originNeed(origin, ['Sub', 'Get'])) === false
  const matches = (message: StoredMessage): boolean =>
    (isTag ? message.properties.get(PropertyName.TAGS) === key : hasKey(message, topic, key)) &&
    !(holdsOthers(topic) && originsOf(message).some(isDenied))
  let found = readMatching(context, candidates, matches)
  if (found.length < candidates.length) {
    for (const { physicalOffset } of candidates) requireKnownCommit(context.store, physicalOffset)
  }
  let isPartial = false
  // A unique key names one message, so the bucket is not needed once that is found.
  if (!isTag && found.length < (byUniqueKey ? 1 : maxNum)) {
    context.store.reads.abortIfMissed()
    const limits = { maxCount: maxNum - found.length, maxBytes: MAX_RESULT_BYTES }
    const older = context.store.history.messagesWithKey({ topic, key, beginMs, endMs, ...limits })
    isPartial = older.partialUntilMs !== undefined
    const all = [...found, ...older.messages].map((bytes) => ({ read: () => bytes }))
    if (older.messages.length > 0) found = readMatching(context, all, matches)
  }
  const times = {
    indexLastUpdateTimestamp: String(index.lastUpdateTimestampMs),
    indexLastUpdatePhyoffset: String(index.lastUpdatePhysicalOffset),
  }
  if (found.length === 0 && isPartial)
    return { code: ResponseCode.SERVICE_NOT_AVAILABLE, remark: PARTIAL }
  if (found.length === 0) return { ...QUERY_NOT_FOUND, ext: times }
  const remark = isPartial && { remark: PARTIAL }
  return { code: ResponseCode.SUCCESS, ...remark, ext: times, body: Buffer.concat(found) }
}

const PARTIAL = 'a pack of the history that may have messages with this key cannot be read'

export const QUERY_NOT_FOUND: Response = {
  code: ResponseCode.QUERY_NOT_FOUND,
  remark: 'can not find message, maybe time range not correct',
}

/** The index holds only hashes, so each result is compared with the message. */
function readMatching(
  context: Needs<'store' | 'clock'>,
  candidates: readonly { read(): Buffer | undefined }[],
  matches: (message: StoredMessage) => boolean,
): Buffer[] {
  const found: Buffer[] = []
  let totalBytes = 0
  for (const candidate of candidates) {
    const bytes = orWhenPending(undefined, () => candidate.read())
    if (bytes === undefined) continue
    const message = decodeMessage(bytes, 0)
    if (!matches(message) || isExpired(message, context)) continue
    totalBytes += bytes.length
    if (found.length > 0 && totalBytes > MAX_RESULT_BYTES) break
    found.push(bytes)
  }
  return found
}

/** Whether the message is older than its topic's retention period. */
function isExpired(
  { topic, storeTimestampMs }: StoredMessage,
  { store, clock }: Needs<'store' | 'clock'>,
): boolean {
  const keptMs = retentionMs(store.state.topics.get(topic)) ?? Number.POSITIVE_INFINITY
  return storeTimestampMs < clock.wallMs() - keptMs
}

function hasKey(message: StoredMessage, topic: string, key: string): boolean {
  if (message.topic !== topic) return false
  const { properties } = message
  if (properties.get(PropertyName.UNIQ_KEY) === key) return true
  const keys = properties.get(PropertyName.KEYS)
  return keys?.split(' ').includes(key) ?? false
}
