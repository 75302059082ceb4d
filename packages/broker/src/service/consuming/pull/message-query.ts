/**
 * Message lookup: VIEW_MESSAGE_BY_ID (33) by offset id, and QUERY_MESSAGE (12) by key, tag or
 * unique key. With `belowOffset`, a query is one page: its times are exact, it omits no match above
 * the offset at which it ends, and its response says how to continue.
 */
import {
  decodeMessage,
  extBool,
  extInt,
  extLong,
  msgPhysicalOffset,
  PropertyName,
  ResponseCode,
  requireExt,
  type StoredMessage,
} from '@ringledger/protocol'
import { type KeyPage, orWhenPending } from '@ringledger/store'
import { retentionMs } from '@ringledger/store/state'
import { afterReads } from '../../common/context/after-reads.ts'
import { originNeed } from '../../common/context/authorize.ts'
import { holdsOthers } from '../../common/context/holding-topics.ts'
import { type BrokerRequest, RequestError, type Response } from '../../common/context/request.ts'
import { entryStoreTime, queuesOf, requireKnownCommit } from '../../common/context/store-view.ts'
import { originsOf } from '../../common/messages/origin-topics.ts'
import { readKeptMessage, readStoredMessage } from '../../common/messages/read-message.ts'
import type { Handler, Needs } from '../context.ts'
import { findByTag, type TagSearch } from './tag-query.ts'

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

type QueryContext = Needs<'access' | 'clock' | 'store' | 'topics'>

interface Search extends Omit<TagSearch, 'tag'> {
  readonly key: string
  readonly isTag: boolean
}

/** Where a page ends. */
interface Rest {
  /** The `belowOffset` of the next page; 0 if there is none. */
  readonly nextBelowOffset: number
  /** Older messages may match, but this request cannot reach them. */
  readonly isCut?: boolean | undefined
  /** All messages that were stored later have been searched. */
  readonly searchedToTimestamp?: number
}

interface Candidate {
  readonly physicalOffset: number
  read(): Buffer | undefined
}

function query({ code, ext, caller }: BrokerRequest, context: QueryContext): Response {
  const byUniqueKey = extBool(ext, '_UNIQUE_KEY_QUERY', false)
  const search = searchIn(ext, byUniqueKey)
  const { topic, key, isTag, maxNum, beginMs, endMs, belowOffset } = search
  const isPage = belowOffset !== undefined
  const isDenied = (origin: string): boolean =>
    context.access?.gate.allows(caller, code, originNeed(origin, ['Sub', 'Get'])) === false
  const matches = (message: StoredMessage): boolean =>
    (isTag ? message.properties.get(PropertyName.TAGS) === key : hasKey(message, topic, key)) &&
    (!isPage || (message.storeTimestampMs >= beginMs && message.storeTimestampMs <= endMs)) &&
    !(holdsOthers(topic) && originsOf(message).some(isDenied))
  let { candidates, rest } = isTag ? tagCandidates(search, context) : keyCandidates(search, context)
  let { found, unread } = readMatching(context, candidates, matches)
  if (found.length < candidates.length) {
    for (const { physicalOffset } of candidates) requireKnownCommit(context.store, physicalOffset)
  }
  let isPartial = false
  const hasLocalRest = isPage && (unread !== undefined || rest.nextBelowOffset > 0 || rest.isCut)
  // A unique key names one message, so the bucket is not needed once that is found.
  if (!isTag && !hasLocalRest && found.length < (byUniqueKey ? 1 : maxNum)) {
    context.store.reads.abortIfMissed()
    const limits = { maxCount: maxNum - found.length, maxBytes: MAX_RESULT_BYTES }
    const range = { beginMs, endMs, ...(isPage && { belowPosition: belowOffset }) }
    const older = context.store.history.messagesWithKey({ topic, key, ...range, ...limits })
    isPartial = older.partialUntilMs !== undefined
    if (older.messages.length > 0) {
      candidates = [...found, ...older.messages].map((bytes) => {
        return { physicalOffset: msgPhysicalOffset(bytes, 0), read: () => bytes }
      })
      ;({ found, unread } = readMatching(context, candidates, matches))
      rest = { nextBelowOffset: candidates.at(-1)!.physicalOffset }
    }
  }
  if (unread !== undefined) rest = { nextBelowOffset: unread.physicalOffset + 1 }
  const { index } = context.store
  const fields = {
    indexLastUpdateTimestamp: String(index.lastUpdateTimestampMs),
    indexLastUpdatePhyoffset: String(index.lastUpdatePhysicalOffset),
    ...(isPage && Object.fromEntries(Object.entries(rest).map(([name, one]) => [name, `${one}`]))),
  }
  const remark = isPartial && { remark: PARTIAL }
  if (found.length === 0 && isPartial && !isPage)
    return { code: ResponseCode.SERVICE_NOT_AVAILABLE, remark: PARTIAL }
  if (found.length === 0 && !isPartial) return { ...QUERY_NOT_FOUND, ext: fields }
  return { code: ResponseCode.SUCCESS, ...remark, ext: fields, body: Buffer.concat(found) }
}

function searchIn(ext: BrokerRequest['ext'], byUniqueKey: boolean): Search {
  const wanted = extInt(ext, 'maxNum')
  return {
    topic: requireExt(ext, 'topic'),
    key: requireExt(ext, 'key'),
    isTag: ext.indexType === BY_TAG,
    maxNum: byUniqueKey ? MAX_UNIQUE_KEY_RESULTS : Math.min(Math.max(wanted, 1), MAX_RESULTS),
    beginMs: extLong(ext, 'beginTimestamp'),
    endMs: extLong(ext, 'endTimestamp'),
    belowOffset: ext.belowOffset === undefined ? undefined : extLong(ext, 'belowOffset'),
  }
}

function keyCandidates(
  { topic, key, maxNum, beginMs, endMs, belowOffset }: Search,
  { store }: QueryContext,
): { candidates: readonly Candidate[]; rest: Rest } {
  const page: KeyPage | undefined = belowOffset === undefined ? undefined : { belowOffset }
  const candidates = store.findByKey(topic, key, maxNum, beginMs, endMs, page)
  // The index outlives the log, and the history has what lies below that.
  const last = candidates[maxNum - 1]?.physicalOffset ?? 0
  const nextBelowOffset = last > store.logFirstPosition ? last : 0
  return { candidates, rest: { nextBelowOffset, ...(page?.isCut && { isCut: true }) } }
}

function tagCandidates(
  search: Search,
  context: QueryContext,
): { candidates: readonly Candidate[]; rest: Rest } {
  const { offsets, limit } = findByTag({ ...search, tag: search.key }, context)
  const candidates = offsets.map((physicalOffset) => ({
    physicalOffset,
    read: () => readStoredMessage(context, physicalOffset),
  }))
  const { store } = context
  const restOf = (): Rest => {
    if (offsets.length === search.maxNum) return { nextBelowOffset: offsets.at(-1)! }
    if (limit !== undefined) {
      const searchedToTimestamp = store.reader.storeTimestampAt(
        limit.physicalOffset,
        limit.sizeBytes,
      )
      return { nextBelowOffset: limit.physicalOffset, searchedToTimestamp }
    }
    const hasHistory = queuesOf(store.queues, search.topic).some(
      (queue) => queue.minOffset < queue.localMinOffset,
    )
    if (!hasHistory || search.belowOffset === undefined) return { nextBelowOffset: 0 }
    const firstMs = entryStoreTime(store, store.logFirstPosition)
    if (firstMs < 0) return { nextBelowOffset: 0, isCut: true }
    return { nextBelowOffset: 0, isCut: firstMs >= search.beginMs, searchedToTimestamp: firstMs }
  }
  return { candidates, rest: restOf() }
}

const PARTIAL = 'a pack of the history that may have messages with this key cannot be read'

export const QUERY_NOT_FOUND: Response = {
  code: ResponseCode.QUERY_NOT_FOUND,
  remark: 'can not find message, maybe time range not correct',
}

/**
 * The index holds only hashes, so each result is compared with the message. `unread`: the first
 * candidate that did not fit into the response.
 */
function readMatching(
  context: Needs<'store' | 'clock'>,
  candidates: readonly Candidate[],
  matches: (message: StoredMessage) => boolean,
): { found: Buffer[]; unread?: Candidate | undefined } {
  const found: Buffer[] = []
  let totalBytes = 0
  for (const candidate of candidates) {
    const bytes = orWhenPending(undefined, () => candidate.read())
    if (bytes === undefined) continue
    const message = decodeMessage(bytes, 0)
    if (!matches(message) || isExpired(message, context)) continue
    totalBytes += bytes.length
    if (found.length > 0 && totalBytes > MAX_RESULT_BYTES) return { found, unread: candidate }
    found.push(bytes)
  }
  return { found }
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
