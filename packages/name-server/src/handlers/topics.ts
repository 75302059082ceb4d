/**
 * Requests 105, 106, 206, 216, 217, 224, 304 and 311 to 313: routes, the cluster table and topic
 * lists.
 */

import { formatLimitUsages, LedgerError } from '@ringledger/base'
import {
  asJsonObject,
  extBool,
  formatAbsentBrokers,
  objectsMember,
  parseJsonBody,
  ResponseCode,
  requireExt,
  routeBody,
  TopicSysFlag,
  textMember,
} from '@ringledger/protocol'
import { requireName } from '../fields.ts'
import { ORDER_TOPIC_NAMESPACE } from '../kv.ts'
import { isTopicName } from '../names.ts'
import { readQueues, type TopicQueues } from '../registration.ts'
import {
  allTopics,
  clusterInfo,
  jsonBody,
  routeOf,
  systemTopics,
  topicsByFlag,
  topicsOfCluster,
} from '../route-view.ts'
import { hasSignature, signatureProblem } from '../signatures.ts'
import { type Handler, type HandlerContext, type Reply, SUCCESS } from './handler.ts'

const { UNIT, UNIT_SUBSCRIPTION } = TopicSysFlag
/** `mqadmin` and brokers ask in this language. */
export const OWN_LANGUAGE = 'OTHER'
const MAX_BROKERS = 10_000
const MAX_SHOWN_TOPIC_LENGTH = 255

/** 105 GET_ROUTEINFO_BY_TOPIC */
export const routeByTopic: Handler = (request, context) => {
  const topic = requireExt(request.ext, 'topic')
  const settings = context.settings.current
  const upForMs = context.clock.monotonicMs() - context.startedMs
  if (settings.needWaitForService && upForMs < settings.waitSecondsForService * 1_000) {
    return { code: ResponseCode.SYSTEM_ERROR, remark: 'name server not ready' }
  }
  const zoned = extBool(request.ext, '__ZONE_MODE', false)
  const orderTopicConf = context.kv.get(ORDER_TOPIC_NAMESPACE, topic)
  const route = routeOf(context.routes, topic, {
    supportActingMaster: settings.supportActingMaster,
    asRegistered: extBool(request.ext, 'asRegistered', false),
    zoneName: zoned ? request.ext.__ZONE_NAME?.trim() || undefined : undefined,
    orderTopicConf: settings.orderMessageEnable ? orderTopicConf : undefined,
    isOrdered: orderTopicConf !== undefined,
    withGroupAddress: request.language === OWN_LANGUAGE,
  })
  const absent = absentBrokers(topic, request.ext.absentBeside, context)
  if (route === undefined) {
    const shown = topic.slice(0, MAX_SHOWN_TOPIC_LENGTH)
    const remark = `No topic route info in name server for the topic: ${shown}`
    return { code: ResponseCode.TOPIC_NOT_EXIST, remark, ...absent }
  }
  return { code: ResponseCode.SUCCESS, body: routeBody(route, request), ...absent }
}

/** For the broker group `asking`, which maps keys to the queues of all broker groups. */
function absentBrokers(
  topic: string,
  asking: string | undefined,
  { routes, knownBrokers }: HandlerContext,
): Pick<Reply, 'ext'> {
  if (asking === undefined) return {}
  const absent = knownBrokers
    .absentBeside(asking, (name) => routes.mayLack(topic, name))
    .map((name) => [name, routes.absentWriteQueues(topic, name)] as const)
    .filter(([, queues]) => queues !== 0)
  return absent.length === 0 ? {} : { ext: { absentBrokers: formatAbsentBrokers(new Map(absent)) } }
}

/** 106 GET_BROKER_CLUSTER_INFO */
export const brokerClusterInfo: Handler = (request, context) => {
  const withLimits =
    request.ext.withLimits === 'true' && signatureProblem(request, context.users) === undefined
  // The server has checked the signature, if there are origins to show.
  const withOrigins = context.users === undefined || hasSignature(request)
  const asRouted = request.language === 'JAVA'
  return {
    ...response(clusterInfo(context.routes, { asRouted, withOrigins })),
    ...(withLimits && { ext: { limits: formatLimitUsages(context.limitUsages()) } }),
  }
}

/** 206 GET_ALL_TOPIC_LIST_FROM_NAMESERVER */
export const allTopicList: Handler = (_request, context) => {
  if (!context.settings.current.enableAllTopicList) return DISABLED
  return response(allTopics(context.routes))
}

/** 216 DELETE_TOPIC_IN_NAMESRV */
export const deleteTopic: Handler = (request, context) => {
  const topic = requireExt(request.ext, 'topic')
  const clusterName = request.ext.clusterName
  context.routes.deleteTopic(topic, clusterName === '' ? undefined : clusterName)
  context.log('topic deleted', 'namesrv.topic_deleted', { topic, clusterName })
  return SUCCESS
}

/** 217 REGISTER_TOPIC_IN_NAMESRV */
export const registerTopic: Handler = (request, context) => {
  const topic = requireExt(request.ext, 'topic')
  if (!isTopicName(topic)) throw new LedgerError('BAD_REQUEST', 'the topic name is not valid')
  context.routes.registerTopic(topic, readQueueDatas(request.body))
  return SUCCESS
}

function readQueueDatas(body: Buffer): Map<string, TopicQueues> {
  const route = asJsonObject(parseJsonBody(body) ?? {}, 'the route')
  const queuesByBroker = new Map<string, TopicQueues>()
  for (const queueData of objectsMember(route, 'queueDatas', MAX_BROKERS)) {
    const queues = readQueues(queueData)
    if (queues === undefined) {
      throw new LedgerError('BAD_REQUEST', 'the numbers in queueDatas must be from 0 to 65535')
    }
    queuesByBroker.set(textMember(queueData, 'brokerName'), queues)
  }
  return queuesByBroker
}

/** 224 GET_TOPICS_BY_CLUSTER */
export const clusterTopicList: Handler = (request, context) => {
  const cluster = requireName(request.ext, 'cluster')
  return ifEnabled(context, () => topicsOfCluster(context.routes, cluster))
}

/** 304 GET_SYSTEM_TOPIC_LIST_FROM_NS */
export const systemTopicList: Handler = (_request, context) => {
  return ifEnabled(context, () => systemTopics(context.routes))
}

/** 311 GET_UNIT_TOPIC_LIST */
export const unitTopicList: Handler = (_request, context) => {
  return ifEnabled(context, () => topicsByFlag(context.routes, (flag) => (flag & UNIT) !== 0))
}

/** 312 GET_HAS_UNIT_SUB_TOPIC_LIST */
export const unitSubscribedTopicList: Handler = (_request, context) => {
  return ifEnabled(context, () =>
    topicsByFlag(context.routes, (flag) => (flag & UNIT_SUBSCRIPTION) !== 0),
  )
}

/** 313 GET_HAS_UNIT_SUB_UNUNIT_TOPIC_LIST */
export const subscribedWithoutUnitTopicList: Handler = (_request, context) => {
  return ifEnabled(context, () =>
    topicsByFlag(
      context.routes,
      (flag) => (flag & (UNIT | UNIT_SUBSCRIPTION)) === UNIT_SUBSCRIPTION,
    ),
  )
}

const DISABLED: Reply = { code: ResponseCode.SYSTEM_ERROR, remark: 'disable' }

function ifEnabled(context: HandlerContext, list: () => object): Reply {
  return context.settings.current.enableTopicList ? response(list()) : DISABLED
}

function response(value: object): Reply {
  return { code: ResponseCode.SUCCESS, body: jsonBody(value) }
}
