/**
 * Static topics (513): topics of RocketMQ 5 whose queues keep their numbers while they move between
 * brokers. A group has all queues of its topics itself, so here each one is, and stays, the queue
 * that it is mapped to. Owns the check of that.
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

export const handleStaticTopic: Handler = (request, context) => {
  requireServing(context)
  const config = topicInHeader(request.ext)
  const detail = bodyObject(request)
  const epoch = numberMember(detail, 'epoch', 0)
  const known = context.topics.get(config.topicName)
  const problem = mappingProblem(detail, config, context) ?? changeProblem(known, epoch, config)
  if (problem !== undefined) {
    throw new RequestError(
      ResponseCode.SYSTEM_ERROR,
      `the static topic ${config.topicName} is refused: ${problem}`,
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
  if (before === undefined) return 'there is an ordinary topic of this name'
  if (epoch < Number(before)) return `its epoch ${epoch} is older than ${before}`
  return writeQueueNums < known.writeQueueNums ? 'a static topic never loses queues' : undefined
}

/** Why the mapping needs more than one group; undefined when it does not. */
function mappingProblem(
  detail: JsonObject,
  { writeQueueNums, readQueueNums }: Pick<TopicConfig, 'writeQueueNums' | 'readQueueNums'>,
  { settings }: Needs<'settings'>,
): string | undefined {
  const { brokerName } = settings
  const total = numberMember(detail, 'totalQueues', 0)
  const hosted = asJsonObject(memberOf(detail, 'hostedQueues'), '"hostedQueues"')
  const numbers = Object.keys(hosted)
  if (textMember(detail, 'bname') !== brokerName) return `this broker is ${brokerName}`
  if (total !== numbers.length || total !== writeQueueNums || total !== readQueueNums) {
    return `one group has all queues of a static topic, and ${numbers.length} of ${total} are mapped to it`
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
    if (!isOwn) return `queue ${number} was or is elsewhere, and queues cannot move between groups`
  }
  return undefined
}

export const ADMIN_STATIC_TOPIC_HANDLERS: ReadonlyMap<number, Handler> = new Map<number, Handler>([
  [RequestCode.UPDATE_AND_CREATE_STATIC_TOPIC, handleStaticTopic],
])
