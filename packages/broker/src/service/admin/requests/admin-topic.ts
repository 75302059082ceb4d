/**
 * Admin requests for topics: create and update (17, 18), get one (351) or all (21), and get queue
 * offsets (202) and system topics (305).
 */

import { pushAll, shellWord } from '@ringledger/base'
import {
  extBool,
  extInt,
  jsonBody,
  RequestCode,
  ResponseCode,
  requireExt,
  type TopicFilterType,
} from '@ringledger/protocol'
import {
  isSharedStatic,
  onlyRemovedRanges,
  queueCountOf,
  requestedTopicConfig,
  retentionMs,
  STATIC_EPOCH,
  type StateRecord,
  type TopicConfig,
} from '@ringledger/store/state'
import { pageOf } from '../../common/configs/admin-page.ts'
import {
  attributeChangeOf,
  changedAttributes,
} from '../../common/configs/admin-topic-attributes.ts'
import { listInBody } from '../../common/configs/body-list.ts'
import { checkPrecondition } from '../../common/configs/precondition.ts'
import {
  onlyRetryHistory,
  shownAttributes,
  shownTopic,
  storedAttributes,
} from '../../common/configs/shown-attributes.ts'
import {
  confirmed,
  messageQueue,
  requireServing,
  respondWhenApplied,
} from '../../common/context/change-responses.ts'
import { failureResponse } from '../../common/context/failures.ts'
import { invalid, RequestError, type Response, SUCCESS } from '../../common/context/request.ts'
import { jsonResponse, Lazy } from '../../common/context/sliced-json.ts'
import { callback, loaded } from '../../common/context/sliced-requests.ts'
import { keptStoreTimeAt } from '../../common/messages/queue-reader.ts'
import { StatName } from '../../common/stats/stats.ts'
import { isLightTopic, topicToRead } from '../../common/topics/light-topics.ts'
import { checkTopicName, systemTopicNames } from '../../common/topics/system-topics.ts'
import type { AnyHandler, Handler, Needs, SlicedHandler } from '../context.ts'
import { beginsHistory, checkHistory, requireProbed } from './history-attribute.ts'
import { mappingOf } from './static-mapping.ts'
import { estimatedSizeBytes } from './topic-size.ts'

const MAX_TOPICS_PER_REQUEST = 10_000
/** Their reads from disk are fetched together. */
const QUEUES_PER_STEP = 16
const HOUR_MS = 3_600_000

/**
 * The record that changes a topic; undefined if nothing would change. `own`: internal attributes,
 * which administrators cannot set.
 */
export function topicChange(
  config: Omit<TopicConfig, 'attributes'>,
  attributeChange: string,
  context: Needs<TopicChangeNeeds>,
  own: Readonly<Record<string, string>> = {},
): StateRecord | undefined {
  checkTopicName(config.topicName, context)
  const known = context.topics.get(config.topicName)
  // As with RocketMQ, a light queue has no configuration, and it is no error to give it one.
  const isLight = known === undefined && isLightTopic(config.topicName)
  if (isLight && context.lightQueues.isOn) return undefined
  if (known !== undefined && !(STATIC_EPOCH in own)) checkSharedQueues(known, config)
  const before = known && shownAttributes(known.attributes)
  const shown = changedAttributes(before, attributeChange)
  if (shown['retention.time'] !== before?.['retention.time']) checkRetention(shown, context)
  // A purge in flight must not be undone, and a topic that is created again has new messages.
  const latest = context.changes.latestTopic(config.topicName, known)
  const removed = onlyRemovedRanges(latest?.attributes ?? {})
  const attributes = { ...storedAttributes(shown, known?.attributes), ...removed, ...own }
  const retryHistory = onlyRetryHistory(latest?.attributes ?? {})
  const changed: TopicConfig = { ...config, attributes: { ...retryHistory, ...attributes } }
  if (latest !== undefined && latest === known && sameTopic(known, changed)) return undefined
  checkHistory({ ...config, attributes }, known, context)
  return { kind: 'topic', config: changed }
}

/** Only a new mapping says which broker group holds a new queue. */
function checkSharedQueues(known: TopicConfig, config: Omit<TopicConfig, 'attributes'>): void {
  const { readQueueNums, writeQueueNums } = known
  const isSame = config.readQueueNums === readQueueNums && config.writeQueueNums === writeQueueNums
  if (isSame || !isSharedStatic(known)) return
  throw invalid(
    `${known.topicName} is a static topic of several broker groups, so its ${writeQueueNums} ` +
      "queue ids here must stay. Add queues with updateStaticTopic of Apache's mqadmin",
  )
}

/** All topics share one log, so none can keep its consumed messages longer. */
function checkRetention(
  attributes: TopicConfig['attributes'],
  { settings }: Needs<'settings'>,
): void {
  const { fileReservedTime } = settings
  const hours = Math.ceil((retentionMs({ attributes }) ?? 0) / HOUR_MS)
  if (hours <= fileReservedTime) return
  throw invalid(
    `the attribute retention.time=${attributes['retention.time']} is rejected: the log's ` +
      `retention period is ${fileReservedTime} hours. To extend it for all topics, set ` +
      `fileReservedTime=${hours} on every replica of the broker group (mqadmin ` +
      `updateBrokerConfig -k fileReservedTime -v ${shellWord(hours)}). To keep only this topic ` +
      'longer, in object storage, use tiered.retention.time.',
  )
}

function sameTopic(left: TopicConfig, right: TopicConfig): boolean {
  const { attributes: leftAttributes, ...leftRest } = left
  const { attributes: rightAttributes, ...rightRest } = right
  return sameFields(leftRest, rightRest) && sameFields(leftAttributes, rightAttributes)
}

function sameFields(left: object, right: object): boolean {
  const ours = Object.entries(left)
  const theirs = new Map<string, unknown>(Object.entries(right))
  return ours.length === theirs.size && ours.every(([name, value]) => theirs.get(name) === value)
}

export function topicInHeader(
  ext: Readonly<Record<string, string>>,
): Omit<TopicConfig, 'attributes'> {
  return {
    topicName: requireExt(ext, 'topic'),
    readQueueNums: extInt(ext, 'readQueueNums'),
    writeQueueNums: extInt(ext, 'writeQueueNums'),
    perm: extInt(ext, 'perm'),
    topicFilterType: (ext.topicFilterType ?? 'SINGLE_TAG') as TopicFilterType,
    topicSysFlag: extInt(ext, 'topicSysFlag', 0),
    order: extBool(ext, 'order', false),
  }
}

/** What `topicChange` uses of the context. */
export type TopicChangeNeeds =
  'bucketProbe' | 'changes' | 'delayLevelsMs' | 'lightQueues' | 'openWork' | 'settings' | 'topics'

export const handleUpdateTopic: Handler<TopicChangeNeeds | 'respond' | 'guard' | 'log' | 'role'> = (
  { ext, ticket },
  context,
) => {
  const changes = (): [StateRecord[], Response | undefined] => {
    requireServing(context)
    const config = topicInHeader(ext)
    const known = context.topics.get(config.topicName)
    const change = topicChange(config, ext.attributes ?? '', context)
    const unchanged = checkPrecondition(ext, {
      name: `the topic ${config.topicName}`,
      missingCode: ResponseCode.TOPIC_NOT_EXIST,
      latest: context.changes.latestTopic(config.topicName, known),
      wanted: change?.kind === 'topic' ? change.config : known,
    })
    return [change === undefined || unchanged ? [] : [change], unchanged]
  }
  const [records, unchanged] = changes()
  if (!beginsHistory(records[0], context))
    return respondWhenApplied(ticket, context, records, unchanged)
  context.bucketProbe.check((problem) => {
    let response: Response | undefined
    try {
      requireProbed(problem)
      // The topic may have changed meanwhile.
      const [latest, success] = changes()
      response = respondWhenApplied(ticket, context, latest, success)
    } catch (error) {
      response = failureResponse(context, error)
    }
    if (response !== undefined) context.respond(ticket, response)
  })
  return undefined
}

export const handleUpdateTopicList: SlicedHandler<TopicChangeNeeds | 'role'> = function* (
  request,
  context,
) {
  requireServing(context)
  const listed = yield* listInBody(request, 'topicConfigList', MAX_TOPICS_PER_REQUEST)
  const changeOf = (data: (typeof listed)[number]): StateRecord | undefined => {
    const config = requestedTopicConfig(data)
    if (typeof config === 'string') throw invalid(config)
    return topicChange(config, attributeChangeOf(config.attributes), context)
  }
  // An invalid entry rejects the whole list.
  for (const data of listed) {
    if (beginsHistory(changeOf(data), context)) {
      requireProbed(yield* callback<string>((done) => context.bucketProbe.check(done)))
    }
    yield
  }
  yield* confirmed(listed, changeOf, context)
  return SUCCESS
}

export const handleTopicConfig: Handler<'lightQueues' | 'settings' | 'store' | 'topics'> = (
  { ext },
  context,
) => {
  const config = requireTopic(requireExt(ext, 'topic'), context, NOT_HERE)
  const mappingDetail = mappingOf(config, context)
  const isStatic = mappingDetail !== undefined
  const shown = shownTopic(config)
  return {
    code: ResponseCode.SUCCESS,
    body: jsonBody(isStatic ? { ...shown, mappingDetail } : shown),
  }
}

const NOT_HERE = (topic: string): string => `No topic in this broker. topic: ${topic}`
const NOT_THERE = (topic: string): string => `topic[${topic}] not exist`

function requireTopic(
  topic: string,
  context: Needs<'lightQueues' | 'store' | 'topics'>,
  remark: (topic: string) => string,
): TopicConfig {
  const config = topicToRead(context, topic)
  if (config === undefined) throw new RequestError(ResponseCode.TOPIC_NOT_EXIST, remark(topic))
  return config
}

export const handleTopicStats: SlicedHandler<
  'clock' | 'openWork' | 'lightQueues' | 'putCounts' | 'settings' | 'stats' | 'store' | 'topics'
> = function* ({ ext }, context) {
  const topic = requireExt(ext, 'topic')
  const config = requireTopic(topic, context, NOT_THERE)
  const row = context.store.state.history.topics.get(topic)
  const history = row && {
    sizeBytes: row.sizeBytes,
    messageCount: row.messageCount,
    hasGap: row.hasGap,
    retentionMs: row.retentionMs,
  }
  const entryOf = (queueId: number): [object, object] => {
    const queue = context.store.queues.find(topic, queueId)
    const maxOffset = queue?.maxOffset ?? 0
    const minOffset = queue?.minOffset ?? 0
    const lastMs = maxOffset > 0 ? keptStoreTimeAt(context, queue, maxOffset - 1) : 0
    const local = history && { localMinOffset: queue?.localMinOffset ?? 0 }
    const stats = { lastUpdateTimestamp: Math.max(lastMs, 0), maxOffset, minOffset, ...local }
    return [messageQueue(context, topic, queueId), stats]
  }
  const queueCount = queueCountOf(config)
  const entries: [object, object][] = []
  for (let first = 0; first < queueCount; first += QUEUES_PER_STEP) {
    const length = Math.min(QUEUES_PER_STEP, queueCount - first)
    const read = (): typeof entries => Array.from({ length }, (_, at) => entryOf(first + at))
    pushAll(entries, yield* loaded(context, read))
    yield
  }
  const offsetTable = Lazy.object(entries, (entry) => entry)
  yield* context.putCounts.refresh()
  const nowMs = context.clock.monotonicMs()
  const topicPutTps = context.stats.view(StatName.TOPIC_PUT_NUMS, topic, nowMs)?.minute.tps ?? 0
  const size = extBool(ext, 'withSize', false) && {
    estimatedSizeBytes: yield* estimatedSizeBytes(context, topic),
  }
  return yield* jsonResponse({ offsetTable, topicPutTps, ...size, ...(history && { history }) })
}

export const handleAllTopics: SlicedHandler<'startedAtMs' | 'store' | 'topics'> = function* (
  { ext },
  context,
) {
  const { topicsVersion } = context.store.state
  const all = [...context.topics.all()]
  const fields = { first: 'topicSeq', most: 'maxTopicNum' }
  const page = yield* pageOf(ext, fields, topicsVersion, all, (config) => config.topicName)
  const response = yield* jsonResponse({
    dataVersion: topicsVersion,
    mappingDataVersion: { counter: 0, stateVersion: 0, timestamp: context.startedAtMs },
    topicConfigTable: Lazy.object(page, (config) => [config.topicName, shownTopic(config)]),
    topicQueueMappingDetailMap: {},
    topicQueueMappingInfoMap: {},
  })
  return { ...response, ext: { totalTopicNum: String(all.length) } }
}

export const handleSystemTopics: Handler<'delayLevelsMs' | 'settings'> = (
  { caller },
  context,
): Response => ({
  code: ResponseCode.SUCCESS,
  // By this request, a name server has the signature of a user verified.
  ...(caller && { ext: { signedBy: caller.username } }),
  body: jsonBody({ topicList: [...systemTopicNames(context)] }),
})

export const ADMIN_TOPIC_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map<number, AnyHandler>([
  [RequestCode.UPDATE_AND_CREATE_TOPIC, handleUpdateTopic],
  [RequestCode.UPDATE_AND_CREATE_TOPIC_LIST, handleUpdateTopicList],
  [RequestCode.GET_TOPIC_CONFIG, handleTopicConfig],
  [RequestCode.GET_TOPIC_STATS_INFO, handleTopicStats],
  [RequestCode.GET_ALL_TOPIC_CONFIG, handleAllTopics],
  [RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_BROKER, handleSystemTopics],
])
