/**
 * Admin requests for offsets: reset a consumer group's offsets (222), clone them to another
 * consumer group (314), and get the tables of consumer offsets (43) and delay progress (45).
 */

import {
  extBool,
  extInt,
  extLong,
  isReaderName,
  jsonBody,
  NEW_GROUP_FIELD,
  objectKeyMap,
  RequestCode,
  ResponseCode,
  requireExt,
  sqsTopicOf,
} from '@ringledger/protocol'
import { orWhenPending } from '@ringledger/store'
import {
  type ConsumerGroupConfig,
  KEPT_POSITION_GROUP,
  type StateRecord,
} from '@ringledger/store/state'
import {
  applied,
  confirmLeadership,
  messageQueue,
  requireServing,
} from '../../common/context/change-responses.ts'
import { changeError } from '../../common/context/failures.ts'
import { invalid, RequestError, SUCCESS } from '../../common/context/request.ts'
import { whoLeads } from '../../common/context/role.ts'
import { jsonResponse, Lazy } from '../../common/context/sliced-json.ts'
import { callback, loaded, type Steps } from '../../common/context/sliced-requests.ts'
import type { ChangeFailure } from '../../common/context/state-changes.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import { topicToRead } from '../../common/topics/light-topics.ts'
import { mayFilter } from '../backlog/message-accounting.ts'
import { consumedTopics } from '../backlog/sources.ts'
import { requireKnownPops } from '../backlog/unconsumed.ts'
import type { AnyHandler, ConsumingContext, Handler, Needs, SlicedHandler } from '../context.ts'
import {
  broadcastingDoubt,
  requireKnownModel,
  requireOffsetsOnBroker,
} from '../groups/offsets/broadcasting.ts'
import {
  dropPassed,
  leftBehind,
  leftByReset,
  type ResetEntries,
  removeWaiting,
  resetOffsets,
} from './passed-messages.ts'

/** Queue id or offset of a request that names none. */
const NOT_GIVEN = -1

export const handleResetOffset: SlicedHandler = function* ({ ext }, context) {
  const topic = requireExt(ext, 'topic')
  const group = requireExt(ext, 'group')
  if (context.role.role !== 'leader') {
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      `Can not reset offset in slave broker: ${whoLeads(context.role.leaderId)}`,
    )
  }
  requireServing(context)
  const config = topicToRead(context, topic)
  if (config === undefined) {
    throw new RequestError(ResponseCode.TOPIC_NOT_EXIST, `Topic ${topic} does not exist`)
  }
  const created = groupToCreate(ext, group, context)
  requireOffsetsOnBroker(context, group)
  requireKnownModel(context, group, topic)
  const drops = extBool(ext, 'dropRetries', false)
  if (drops && extInt(ext, 'queueId', NOT_GIVEN) >= 0) {
    throw invalid('retries belong to no queue, so they can be dropped only for the whole topic')
  }
  if (drops) requireKnownPops(context, context.role.scope)
  if (extBool(ext, 'dropDelayed', false)) yield* dropDelayed(topic, group, context)
  const read = (): ResetEntries => resetEntries(ext, topic, config.readQueueNums, context)
  const entries = yield* loaded(context, read)
  const creationOf = (config: ConsumerGroupConfig): StateRecord | undefined =>
    context.changes.latest.groups.get(group) ? undefined : { kind: 'group', config }
  if (created !== undefined) yield* applied([created], creationOf, context)
  // A drop after a rewind would end the pops of the replayed messages too.
  const isSkip = extLong(ext, 'timestamp') < 0
  let dropped = drops && !isSkip ? yield* dropPassed(topic, group, context) : 0
  const remark = broadcastingDoubt(context, group, topic)
  const skipped = yield* resetOffsets(topic, group, entries, context)
  if (drops && isSkip) dropped = yield* dropPassed(topic, group, context)
  const table = objectKeyMap(
    entries.map(([queueId, offset]) => [messageQueue(context, topic, queueId), offset] as const),
  )
  const counts = {
    skipped: String(skipped),
    isUpperBound: String(mayFilter(context, group, topic)),
    ...(created && { [NEW_GROUP_FIELD]: 'true' }),
    ...(drops && { dropped: String(dropped) }),
    ...(yield* leftByReset(topic, group, context)),
  }
  const body = jsonBody({ offsetTable: table })
  return { ...SUCCESS, ext: counts, body, ...(remark !== undefined && { remark }) }
}

/** With `createGroup`, a reset creates a missing consumer group as its first consumer would. */
function groupToCreate(
  ext: Readonly<Record<string, string>>,
  group: string,
  { store, subscriptionGroups }: Needs<'store' | 'subscriptionGroups'>,
): ConsumerGroupConfig | undefined {
  if (subscriptionGroups.get(group) !== undefined) return undefined
  // A lane starts where it opens.
  const isLane = store.state.derived.baselineOf(group) !== undefined
  const mayCreate = extBool(ext, 'createGroup', false) && !isLane
  const config = mayCreate ? subscriptionGroups.wouldBe(group) : undefined
  if (config !== undefined) return { ...config, isBroadcasting: false }
  const remedy = mayCreate ? ', and this broker does not create it: create it first' : ''
  const remark = `Group ${group} does not exist${remedy}`
  throw new RequestError(ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST, remark)
}

/** For the purge of an SQS queue. No consumer group gets these messages. */
function* dropDelayed(topic: string, group: string, context: ConsumingContext): Steps {
  if (sqsTopicOf(context.subscriptionGroups.get(group)) !== topic) {
    throw invalid(`dropDelayed needs an SQS queue of ${topic}, and ${group} is not one`)
  }
  yield* removeWaiting(topic, context)
  // Those that became due meanwhile precede this record, and so the reset passes them.
  yield* confirmLeadership(context)
}

function resetEntries(
  ext: Readonly<Record<string, string>>,
  topic: string,
  queueCount: number,
  context: Needs<'store'>,
): ResetEntries {
  const queueId = extInt(ext, 'queueId', NOT_GIVEN)
  const offset = extLong(ext, 'offset', NOT_GIVEN)
  const timestampMs = extLong(ext, 'timestamp')
  if (queueId < 0) {
    return Array.from({ length: queueCount }, (_, id) => [
      id,
      orWhenPending(0, () => offsetAt(topic, id, timestampMs, context)),
    ])
  }
  if (queueId >= queueCount) {
    throw new RequestError(ResponseCode.SYSTEM_ERROR, `topic ${topic} has no queue ${queueId}`)
  }
  if (offset === NOT_GIVEN) return [[queueId, offsetAt(topic, queueId, timestampMs, context)]]
  const min = context.store.queues.minOffset(topic, queueId)
  const max = context.store.queues.maxOffset(topic, queueId)
  if (offset < min || offset > max + 1) {
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      `Target offset ${offset} not in consume queue range [${min}-${max}]`,
    )
  }
  return [[queueId, offset]]
}

/** A negative time means the end of the queue. */
function offsetAt(
  topic: string,
  queueId: number,
  timestampMs: number,
  context: Needs<'store'>,
): number {
  const queue = context.store.queues.find(topic, queueId)
  if (queue === undefined) return 0
  if (timestampMs < 0) return queue.maxOffset
  return context.store.history.offsetByTime(queue, timestampMs, 'lower')
}

/** Without a topic, offsets of all topics are copied. */
export const handleCloneOffsets: SlicedHandler = function* ({ ext }, context) {
  requireServing(context)
  const source = requireExt(ext, 'srcGroup')
  const target = requireExt(ext, 'destGroup')
  for (const group of [source, target]) requireOffsetsOnBroker(context, group)
  // Offsets that are equal already are not written, so the sync below may need no commit.
  yield* confirmLeadership(context)
  const topics: string[] = []
  const wanted = ext.topic ?? ''
  if (wanted !== '') topics.push(wanted)
  else context.store.state.forEachTopicOfGroup(source, (topic) => topics.push(topic))
  const consumed = yield* consumedTopics(context, source, {
    topics: wanted === '' ? undefined : [wanted],
    skipsUnreadLiteTopics: true,
  })
  const sources = consumed.flatMap((one) => one.sources)
  // The offsets of a parent topic are those of its lite topics.
  for (const { name, kind } of wanted === '' ? [] : sources) {
    if (kind === 'lite' && name !== wanted) topics.push(name)
  }
  requireServing(context)
  const { clock, offsets } = context
  const { scope } = context.role
  let [total, copied] = [0, 0]
  for (const topic of topics) {
    if (topicToRead(context, topic) !== undefined) {
      // The first offsets of a consumer group are its start, and skip nothing.
      const isCounting = offsets.missed.isCounting(topic, target)
      offsets.forEach(topic, source, (queueId, offset) => {
        // An earlier reset would make `update` ignore this offset.
        offsets.takeReset(topic, target, queueId)
        const skipped = isCounting ? offsets.missed.skippedBy(topic, target, queueId, offset) : 0
        const nowMs = clock.monotonicMs()
        const isAccepted = offsets.update(topic, target, queueId, offset, nowMs, skipped)
        if (!isAccepted) throw appendFailure('BUSY')
        total += skipped
        copied += 1
      })
    }
    yield
    requireServing(context)
    // A failover in between has dropped the offsets that were not written yet.
    if (scope.isOver) throw appendFailure('LEADERSHIP_LOST')
  }
  const failure = yield* callback<ChangeFailure>((done) => offsets.sync(done, clock.monotonicMs()))
  if (failure !== undefined) throw changeError(failure)
  const isUpperBound = topics.some((topic) => mayFilter(context, target, topic))
  const left = yield* leftBehind(source, sources, context)
  const counts = { copied: String(copied), skipped: String(total), ...left }
  return { ...SUCCESS, ext: { ...counts, isUpperBound: String(isUpperBound) } }
}

export const handleAllOffsets: SlicedHandler<'store'> = function* (_request, { store: { state } }) {
  const dataVersion = state.offsetsVersion
  const pairs = [...state.offsetPairs()].filter(
    ({ group }) => !isReaderName(group) && group !== KEPT_POSITION_GROUP,
  )
  const topicsOfGroups = new Map<string, string[]>()
  for (const { topic, group } of pairs) {
    const topics = topicsOfGroups.get(group)
    if (topics === undefined) topicsOfGroups.set(group, [topic])
    else topics.push(topic)
    yield
  }
  return yield* jsonResponse({
    dataVersion,
    groupTopicMap: Lazy.object(topicsOfGroups, ([group, topics]) => [group, Lazy.array(topics)]),
    offsetTable: Lazy.object(pairs, ({ topic, group, offsets }) => [`${topic}@${group}`, offsets]),
  })
}

export const handleDelayOffsets: Handler<'store'> = (_request, context) => {
  const { state } = context.store
  return {
    code: ResponseCode.SUCCESS,
    body: jsonBody({
      dataVersion: state.delayVersion,
      offsetTable: new Map(state.content().delayOffsets),
    }),
  }
}

export const ADMIN_OFFSET_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map<number, AnyHandler>([
  [RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, handleResetOffset],
  [RequestCode.CLONE_GROUP_OFFSET, handleCloneOffsets],
  [RequestCode.GET_ALL_CONSUMER_OFFSET, handleAllOffsets],
  [RequestCode.GET_ALL_DELAY_OFFSET, handleDelayOffsets],
])
