/**
 * Admin requests for consumer group configuration: create and update (200, 225), delete (207,
 * 5003), get one (352) or all (201).
 */

import {
  booleanMember,
  extBool,
  type JsonObject,
  jsonBody,
  NEW_GROUP_FIELD,
  ORDERED_SUSPEND_FIELD,
  RequestCode,
  ResponseCode,
  requireExt,
  retryTopicOf,
  type SubscriptionGroupConfig,
} from '@ringledger/protocol'
import {
  asPermanent,
  requestedConsumerGroupConfig,
  type StateRecord,
} from '@ringledger/store/state'
import { pageOf } from '../../common/configs/admin-page.ts'
import {
  attributeChangeOf,
  changedAttributes,
  GROUP_RULES,
} from '../../common/configs/admin-topic-attributes.ts'
import { listInBody } from '../../common/configs/body-list.ts'
import { checkPrecondition } from '../../common/configs/precondition.ts'
import { checkSqsQueue } from '../../common/configs/sqs-configs.ts'
import {
  applied,
  batchesOf,
  confirmed,
  requireServing,
  respondWhenApplied,
} from '../../common/context/change-responses.ts'
import { changeError } from '../../common/context/failures.ts'
import {
  bodyObject,
  invalid,
  namesListedIn,
  RequestError,
  SUCCESS,
} from '../../common/context/request.ts'
import { jsonResponse, Lazy } from '../../common/context/sliced-json.ts'
import type { Steps } from '../../common/context/sliced-requests.ts'
import { poppedTopicOf, popRetryTopicsOf } from '../../common/topics/pop-retry-topics.ts'
import type { AnyHandler, Handler, Needs, SlicedHandler } from '../context.ts'
import { checkDerivation, type GroupChangeContext } from '../derived/group-changes.ts'
import { checkOrderLevel, type OrderLevelContext } from '../groups/members/order-level.ts'
import { copiedModesIn, requestModesIn } from '../groups/members/request-mode.ts'
import { hasOtherUser, noteGroupDeletion } from '../groups/retry-owners.ts'
import { checkGroupDeletion, type DeletionContext, requireNoConsumers } from './group-deletion.ts'

const MAX_GROUPS_PER_REQUEST = 10_000

type ChangeContext = OrderLevelContext & GroupChangeContext & Needs<'changes'>

function groupChange(data: JsonObject, context: ChangeContext): StateRecord & { kind: 'group' } {
  const config = requestedConsumerGroupConfig(data)
  if (typeof config === 'string') throw invalid(config)
  const { store, subscriptionGroups } = context
  const isLane = store.state.derived.baselineOf(config.groupName) !== undefined
  const current = subscriptionGroups[isLane ? 'wouldBe' : 'get'](config.groupName)?.attributes
  // Request modes are changed by their own request, but tools send them back with the
  // configuration, or copy it to another broker group, where a client may have created it first.
  const isBare = current === undefined || Object.keys(current).length === 0
  const modes = isBare ? copiedModesIn(config.attributes) : requestModesIn(current)
  const given = Object.entries(config.attributes).filter(([name]) => !(name in modes))
  const change = attributeChangeOf(Object.fromEntries(given))
  const attributes = { ...changedAttributes(current, change, GROUP_RULES), ...modes }
  const changed = checkDerivation(checkSqsQueue({ ...config, attributes }), context)
  checkOrderLevel(changed, context)
  // A lane starts where it opens.
  const isNew = !isLane && context.changes.latest.groups.get(config.groupName) === undefined
  const creation = { position: store.appendedPosition, atMs: Math.floor(context.clock.wallMs()) }
  return { kind: 'group', config: isNew ? { ...changed, creation } : changed }
}

export const handleUpdateConsumerGroup: Handler<
  'respond' | 'changes' | 'guard' | 'log' | 'role' | keyof ChangeContext
> = (request, context) => {
  requireServing(context)
  const change = groupChange(bodyObject(request), context)
  const latest = context.changes.latest.groups.get(change.config.groupName)
  const unchanged = checkPrecondition(request.ext, {
    name: `the consumer group ${change.config.groupName}`,
    missingCode: ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
    latest: latest && asPermanent(latest),
    wanted: asPermanent(change.config),
  })
  return respondWhenApplied(request.ticket, context, unchanged ? [] : [change], unchanged)
}

export const handleUpdateConsumerGroupList: SlicedHandler<
  'changes' | 'role' | keyof ChangeContext
> = function* (request, context) {
  requireServing(context)
  const listed = yield* listInBody(request, 'groupConfigList', MAX_GROUPS_PER_REQUEST)
  // An invalid entry rejects the whole list.
  for (const data of listed) yield void groupChange(data, context)
  yield* applied(listed, (data) => groupChange(data, context), context)
  return SUCCESS
}

type DeletionNeeds = 'role' | keyof DeletionContext

interface Deletion {
  readonly cleanOffset: boolean
  /** RocketMQ's tools cannot ask for it. */
  readonly isForced: boolean
}

/** Deleting an unknown consumer group succeeds. Version 4 tools name the flag `removeOffset`. */
export const handleDeleteConsumerGroup: SlicedHandler<DeletionNeeds> = function* (
  { ext },
  context,
) {
  requireServing(context)
  const cleanOffset = extBool(ext, 'cleanOffset', extBool(ext, 'removeOffset', false))
  const group = requireExt(ext, 'groupName')
  const isForced = extBool(ext, 'force', false)
  checkGroupDeletion(group, isForced, context)
  yield* deleteBatch([group], { cleanOffset, isForced }, context)
  return SUCCESS
}

const handleDeleteConsumerGroupList: SlicedHandler<DeletionNeeds> = function* (request, context) {
  requireServing(context)
  const body = bodyObject(request)
  const groups = namesListedIn(body, 'groupNameList')
  const cleanOffset = booleanMember(body, 'cleanOffset', false)
  const isForced = booleanMember(body, 'force', false)
  // An invalid name rejects the whole list.
  for (const group of groups) {
    const rejection = context.changes.rejectionOf({ kind: 'deleteGroup', group, cleanOffset })
    if (rejection !== undefined) throw changeError(rejection)
    checkGroupDeletion(group, isForced, context)
    yield
  }
  for (const batch of batchesOf(groups))
    yield* deleteBatch(batch, { cleanOffset, isForced }, context)
  return SUCCESS
}

function* deleteBatch(
  groups: readonly string[],
  deletion: Deletion,
  context: Needs<DeletionNeeds>,
): Steps {
  const { derived } = context.store.state
  const isBaseline = (group: string): boolean => derived.lanePropertyOf(group) !== undefined
  const isLane = (group: string): boolean => derived.baselineOf(group) !== undefined
  const others = groups.filter((group) => !isLane(group))
  const ofBaselines = others.filter(isBaseline).flatMap((group) => [...derived.namedAfter(group)])
  // Lanes go with their baseline. Their offsets would leave spans for a later lane of that name.
  const lanes = [...groups.filter(isLane), ...ofBaselines]
  if (lanes.length > 0) yield* deleteGroups(lanes, { ...deletion, cleanOffset: true }, context)
  const retriesOf = (lane: string): StateRecord | undefined =>
    ownRetryTopicDeletion(retryTopicOf(lane), lane, context)
  if (ofBaselines.length > 0) yield* applied(ofBaselines, retriesOf, context)
  if (others.length > 0) yield* deleteGroups(others, deletion, context)
}

function* deleteGroups(
  groups: readonly string[],
  { cleanOffset, isForced }: Deletion,
  context: Needs<DeletionNeeds>,
): Steps {
  // Without its offsets, a new consumer group would get all POP retries of this one. The tools
  // delete only its pull retry topic.
  const retryOwners = new Map<string, string>()
  const deletionOf = (group: string): StateRecord | undefined => {
    // A consumer may have started since the first check.
    if (!isForced) requireNoConsumers(group, context)
    noteGroupDeletion(context, group)
    context.subscriptionGroups.forgetRejections(group)
    if (!cleanOffset && context.subscriptionGroups.get(group) === undefined) return undefined
    context.store.state.forEachTopicOfGroup(group, (topic) => {
      for (const name of popRetryTopicsOf(poppedTopicOf(topic, group), group)) {
        retryOwners.set(name, group)
      }
    })
    return { kind: 'deleteGroup', group, cleanOffset }
  }
  yield* confirmed(groups, deletionOf, context)
  if (!cleanOffset) return
  yield* applied(retryOwners, (owned) => ownRetryTopicDeletion(...owned, context), context)
}

/** Undefined if the retry topic does not exist, or may hold another consumer group's retries. */
export function ownRetryTopicDeletion(
  topic: string,
  group: string,
  context: Needs<'store'>,
): StateRecord | undefined {
  const isOwn = context.store.state.topics.has(topic) && !hasOtherUser(context, topic, group)
  return isOwn ? { kind: 'deleteTopic', topic } : undefined
}

/**
 * RocketMQ creates an unknown consumer group when it is queried. Here the query has no side effect
 * but gives the same response, because the proxy needs it before the first consumer connects.
 */
export const handleConsumerGroupConfig: Handler<'subscriptionGroups'> = ({ ext }, context) => {
  const group = requireExt(ext, 'group')
  const known = context.subscriptionGroups.get(group)
  const config: SubscriptionGroupConfig | undefined =
    known ?? context.subscriptionGroups.wouldBe(group)
  if (config === undefined) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
      `No group in this broker. group: ${group}`,
    )
  }
  return {
    code: ResponseCode.SUCCESS,
    ext: { [ORDERED_SUSPEND_FIELD]: 'true', ...(!known && { [NEW_GROUP_FIELD]: 'true' }) },
    body: jsonBody(asPermanent(config)),
  }
}

export const handleAllConsumerGroups: SlicedHandler<'store' | 'subscriptionGroups'> = function* (
  { ext },
  context,
) {
  const { groupsVersion } = context.store.state
  const all = [...context.subscriptionGroups.all()]
  const fields = { first: 'groupSeq', most: 'maxGroupNum' }
  const page = yield* pageOf(ext, fields, groupsVersion, all, (config) => config.groupName)
  const response = yield* jsonResponse({
    dataVersion: groupsVersion,
    forbiddenTable: {},
    subscriptionGroupTable: Lazy.object(page, (config) => [config.groupName, asPermanent(config)]),
  })
  return { ...response, ext: { totalGroupNum: String(all.length) } }
}

export const ADMIN_CONSUMER_GROUP_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map<
  number,
  AnyHandler
>([
  [RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, handleUpdateConsumerGroup],
  [RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, handleUpdateConsumerGroupList],
  [RequestCode.DELETE_SUBSCRIPTIONGROUP, handleDeleteConsumerGroup],
  [RequestCode.DELETE_SUBSCRIPTION_GROUP_LIST, handleDeleteConsumerGroupList],
  [RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG, handleConsumerGroupConfig],
  [RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG, handleAllConsumerGroups],
])
