/**
 * Static topics (513): RocketMQ 5 topics whose queues keep their numbers when they move between
 * brokers. Only the identity mapping is accepted: one broker group holds all queues of the topic,
 * and each queue maps to itself permanently.
 */
import {
  asJsonObject,
  type JsonObject,
  memberOf,
  numberMember,
  objectsMember,
  optionalTextMember,
  RequestCode,
  ResponseCode,
  textMember,
} from '@ringledger/protocol'
import type { TopicConfig } from '../../state/configs.ts'
import { requireServing, respondWhenApplied } from '../context/change-responses.ts'
import type { Handler, Needs } from '../context/context.ts'
import { bodyObject, RequestError } from '../context/request.ts'
import { topicChange, topicInHeader } from './admin-topic.ts'
import { STATIC_EPOCH } from './shown-attributes.ts'

export const handleStaticTopic: Handler<
  'answer' | 'changes' | 'delayLevelsMs' | 'lightQueues' | 'log' | 'role' | 'settings' | 'topics'
> = (request, context) => {
  requireServing(context)
  const config = topicInHeader(request.ext)
  const detail = bodyObject(request)
  const epoch = numberMember(detail, 'epoch', 0)
  const known = context.topics.get(config.topicName)
  const problem = mappingProblem(detail, config, context) ?? changeProblem(known, epoch, config)
  if (problem !== undefined) {
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      `the static topic ${config.topicName} is rejected: ${problem}`,
    )
  }
  const change = topicChange(config, '', context, { [STATIC_EPOCH]: String(epoch) })
  return respondWhenApplied(request.ticket, context, change === undefined ? [] : [change])
}

function changeProblem(
  known: TopicConfig | undefined,
  epoch: number,
  { writeQueueNums }: Pick<TopicConfig, 'writeQueueNums'>,
): string | undefined {
  if (known === undefined) return undefined
  const before = known.attributes[STATIC_EPOCH]
  if (before === undefined) return 'an ordinary topic with this name exists'
  if (epoch < Number(before)) return `its epoch ${epoch} is older than ${before}`
  return writeQueueNums < known.writeQueueNums
    ? 'the number of queues of a static topic cannot be reduced'
    : undefined
}

/** Why the mapping needs more than one broker group; undefined if it does not. */
function mappingProblem(
  detail: JsonObject,
  { writeQueueNums, readQueueNums }: Pick<TopicConfig, 'writeQueueNums' | 'readQueueNums'>,
  { settings }: Needs<'settings'>,
): string | undefined {
  const { brokerName } = settings
  const total = numberMember(detail, 'totalQueues', 0)
  const hosted = asJsonObject(memberOf(detail, 'hostedQueues'), '"hostedQueues"')
  const numbers = Object.keys(hosted)
  if (textMember(detail, 'bname') !== brokerName)
    return `the mapping is not for this broker group, ${brokerName}`
  if (total !== numbers.length || total !== writeQueueNums || total !== readQueueNums) {
    return (
      `one broker group must hold all queues of a static topic, but ${numbers.length} of ` +
      `${total} are mapped to it`
    )
  }
  for (const number of numbers) {
    const places = objectsMember(hosted, number, total + 1)
    const [place] = places
    const isOwn =
      places.length === 1 &&
      place !== undefined &&
      optionalTextMember(place, 'bname') === brokerName &&
      numberMember(place, 'queueId', -1) === Number(number) &&
      numberMember(place, 'logicOffset', 0) === 0
    if (!isOwn)
      return `queue ${number} is or was mapped elsewhere, and queues cannot move between broker groups`
  }
  return undefined
}

export const ADMIN_STATIC_TOPIC_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.UPDATE_AND_CREATE_STATIC_TOPIC, handleStaticTopic],
])
