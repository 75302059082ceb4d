/**
 * QUERY_ASSIGNMENT (400): server-side rebalancing for pull and POP consumers. Invariant: the queues
 * of the whole cluster are allocated, and every broker computes the same allocation, because a
 * client may query any of them.
 */
import {
  choiceMember,
  isReadable,
  jsonBody,
  MESSAGE_MODELS,
  optionalTextMember,
  RequestCode,
  ResponseCode,
  textMember,
} from '@ringledger/protocol'
import type { TopicRoute } from '../../../../shared/cluster-questions.ts'
import { bodyObject, type Response } from '../../../common/context/request.ts'
import { isLightTopic, topicToRead } from '../../../common/topics/light-topics.ts'
import type { Handler, Needs } from '../../context.ts'
import { BROADCASTING } from './consumer-groups.ts'
import { requestModeOf } from './request-mode.ts'

const BY_CIRCLE = 'AVG_BY_CIRCLE'
const ANY_QUEUE = -1
const NO_OTHERS: TopicRoute = new Map()

interface AssignmentQuery {
  readonly topic: string
  readonly group: string
  readonly clientId: string
  readonly strategy: string
  readonly isBroadcast: boolean
}

interface Queue {
  readonly brokerName: string
  readonly queueId: number
}

export const handleQueryAssignment: Handler<
  | 'clusterRoutes'
  | 'consumers'
  | 'lightQueues'
  | 'respond'
  | 'settings'
  | 'store'
  | 'subscriptionGroups'
  | 'topics'
> = (request, context) => {
  const body = bodyObject(request)
  const question: AssignmentQuery = {
    topic: textMember(body, 'topic'),
    group: textMember(body, 'consumerGroup'),
    clientId: textMember(body, 'clientId'),
    strategy: optionalTextMember(body, 'strategyName') ?? '',
    isBroadcast: choiceMember(body, 'messageModel', MESSAGE_MODELS, undefined) === BROADCASTING,
  }
  const { ticket } = request
  if (isLightTopic(question.topic) || context.settings.nameServers.length === 0) {
    return assign(question, NO_OTHERS, context)
  }
  context.clusterRoutes.find(question.topic, (route) => {
    context.respond(ticket, assign(question, route, context))
  })
  return undefined
}

/** Without a list of queues the client keeps those that it has. */
function assign(
  question: AssignmentQuery,
  route: TopicRoute | undefined,
  context: Needs<
    'consumers' | 'lightQueues' | 'settings' | 'store' | 'subscriptionGroups' | 'topics'
  >,
): Response {
  const { topic, group, clientId, strategy, isBroadcast } = question
  const queues = route === undefined ? [] : queuesOf(topic, route, context)
  if (queues.length === 0) return { code: ResponseCode.SUCCESS, body: jsonBody({}) }
  const { mode, shareCount } = requestModeOf(context.subscriptionGroups.get(group), topic)
  const clientIds = context.consumers.of(group).clientIds
  const isPopped = mode === 'POP' && !isBroadcast
  let assigned = queues
  if (isPopped) assigned = sharePopped(queues, clientIds, clientId, strategy, shareCount)
  else if (!isBroadcast) assigned = share(queues, clientIds, clientId, strategy)
  const messageQueueAssignments = assigned.map(({ brokerName, queueId }) => ({
    messageQueue: { brokerName, queueId, topic },
    mode: isPopped ? 'POP' : 'PULL',
  }))
  return { code: ResponseCode.SUCCESS, body: jsonBody({ messageQueueAssignments }) }
}

/** Sorted by broker and queue id. The local configuration overrides the name servers' route. */
function queuesOf(
  topic: string,
  route: TopicRoute,
  context: Needs<'lightQueues' | 'settings' | 'store' | 'topics'>,
): Queue[] {
  const own = topicToRead(context, topic)
  const counts = new Map<string, number>()
  for (const [name, { perm, readQueueNums }] of route) {
    counts.set(name, isReadable(perm) ? readQueueNums : 0)
  }
  counts.set(context.settings.brokerName, own?.readQueueNums ?? 0)
  const names = [...counts.keys()].sort()
  return names.flatMap((brokerName) => {
    const length = counts.get(brokerName) ?? 0
    return Array.from({ length }, (_, queueId) => ({ brokerName, queueId }))
  })
}

/** The queues that a client pops: any, or its own and those of the clients after it. */
function sharePopped(
  queues: readonly Queue[],
  clientIds: readonly string[],
  clientId: string,
  strategy: string,
  shareCount: number,
): Queue[] {
  if (shareCount <= 0 || shareCount >= clientIds.length - 1) {
    const names = new Set(queues.map(({ brokerName }) => brokerName))
    return Array.from(names, (brokerName) => ({ brokerName, queueId: ANY_QUEUE }))
  }
  const index = clientIds.indexOf(clientId)
  if (index < 0) return []
  if (clientIds.length > queues.length) return [queues[index % queues.length] as Queue]
  return Array.from({ length: shareCount + 1 }, (_, at) => {
    const other = clientIds[(index + at) % clientIds.length] as string
    return share(queues, clientIds, other, strategy)
  }).flat()
}

/** One client's queues: a consecutive range, or round-robin with AVG_BY_CIRCLE. */
export function share<Item>(
  queues: readonly Item[],
  clientIds: readonly string[],
  clientId: string,
  strategy: string,
): Item[] {
  const index = clientIds.indexOf(clientId)
  if (index < 0) return []
  const clients = clientIds.length
  if (strategy === BY_CIRCLE) return queues.filter((_, at) => at % clients === index)
  const each = Math.floor(queues.length / clients)
  const rest = queues.length % clients
  const start = index * each + Math.min(index, rest)
  return queues.slice(start, start + each + (index < rest ? 1 : 0))
}

export const ASSIGNMENT_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.QUERY_ASSIGNMENT, handleQueryAssignment],
])
