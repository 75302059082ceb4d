/**
 * The settings of a topic on one broker group. RocketMQ's requests replace all of them, so a
 * command reads them first. Invariant: an update keeps what it does not name.
 */
import { shellWord } from '@ringledger/base'
import {
  asJsonObject,
  isReadable,
  isWriteable,
  parseJsonBody,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  type TopicSettings,
  topicSettingsIn,
  topicUpdate,
} from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { RejectedError } from '../client/errors.ts'
import { type Precondition, preconditionFields } from '../client/precondition.ts'
import { progressAt } from './consumer-groups.ts'
import { findRoute } from './queries.ts'
import { consumerGroupsOfTopic } from './topic-consumer-groups.ts'
import { topicStatsAt } from './topic-stats.ts'

/** Undefined if the broker does not have the topic. */
export async function topicSettingsAt(
  admin: Admin,
  address: string,
  topic: string,
): Promise<TopicSettings | undefined> {
  try {
    const { code, body } = await admin.invokeBroker(address, {
      code: RequestCode.GET_TOPIC_CONFIG,
      ext: { topic },
      accept: [ResponseCode.TOPIC_NOT_EXIST, ResponseCode.REQUEST_CODE_NOT_SUPPORTED],
    })
    if (code === ResponseCode.TOPIC_NOT_EXIST) return undefined
    if (code === ResponseCode.SUCCESS)
      return topicSettingsIn(asJsonObject(parseJsonBody(body), topic))
    // RocketMQ 4 can only list all topics.
    const all = await admin.invokeBroker(address, { code: RequestCode.GET_ALL_TOPIC_CONFIG })
    const { topicConfigTable } = asJsonObject(parseJsonBody(all.body), 'the response')
    const table = asJsonObject(topicConfigTable, 'topicConfigTable')
    return Object.hasOwn(table, topic)
      ? topicSettingsIn(asJsonObject(table[topic], topic))
      : undefined
  } catch (error) {
    if (!(error instanceof RejectedError)) throw error
    // A user may be allowed to change a topic but not to read it. The route has most settings.
    const route = await findRoute(admin, topic)
    const own = route?.brokers.find(({ addresses }) => [...addresses.values()].includes(address))
    const queues = route?.queues.find(({ brokerName }) => brokerName === own?.name)
    return queues && topicSettingsIn({ ...queues })
  }
}

/** `attributes`: `+name=value,-name`. The broker keeps the others. */
export async function putTopicSettings(
  admin: Admin,
  address: string,
  topic: string,
  settings: TopicSettings,
  attributes = '',
  precondition: Precondition = {},
): Promise<RemotingCommand> {
  const request = topicUpdate(topic, settings, attributes, preconditionFields(precondition))
  return await admin.invokeBroker(address, request)
}

/**
 * Says which messages a change puts out of the consumers' reach, and how to undo it. Call it before
 * the change: afterwards the broker no longer lists the removed queues.
 */
export async function strandingWarnings(
  admin: Admin,
  address: string,
  topic: string,
  before: TopicSettings | undefined,
  after: TopicSettings,
): Promise<string[]> {
  const update = `mqadmin updateTopic -b ${shellWord(address)} -t ${shellWord(topic)}`
  const warnings: string[] = []
  const [readable, wasReadable] = [readableQueues(after), before ? readableQueues(before) : 0]
  const stranded =
    readable < wasReadable && (await unconsumed(admin, address, topic, readable, wasReadable))
  if (before !== undefined && stranded) {
    const undo = [
      ...(after.readQueueNums < before.readQueueNums
        ? [`-r ${shellWord(before.readQueueNums)}`]
        : []),
      ...(isReadable(after.perm) ? [] : [`-p ${shellWord(before.perm & 6)}`]),
    ]
    warnings.push(
      `${queuesText(readable, wasReadable)} of ${topic} at ${address} can no longer be read, with ` +
        `${stranded}. To undo this: ${update} ${undo.join(' ')}`,
    )
  }
  const { readQueueNums, writeQueueNums } = after
  if (isWriteable(after.perm) && writeQueueNums > readQueueNums) {
    warnings.push(
      `producers write to ${queuesText(readQueueNums, writeQueueNums)} of ${topic} at ${address}, ` +
        `which no consumer reads. To deliver those messages: ${update} -r ${shellWord(writeQueueNums)}`,
    )
  }
  return warnings
}

function readableQueues({ perm, readQueueNums }: TopicSettings): number {
  return isReadable(perm) ? readQueueNums : 0
}

function queuesText(from: number, to: number): string {
  return to - from === 1 ? `queue ${from}` : `queues ${from} to ${to - 1}`
}

/** Describes what is unconsumed in the queues from `from` up to `to`; empty if nothing is. */
async function unconsumed(
  admin: Admin,
  address: string,
  topic: string,
  from: number,
  to: number,
): Promise<string> {
  try {
    const { queues } = await topicStatsAt(admin, address, topic)
    const removed = queues.filter(({ queueId }) => queueId >= from && queueId < to)
    const countAfter = (offsets: ReadonlyMap<number, number>): number =>
      removed.reduce((sum, { queueId, minOffset, maxOffset }) => {
        return sum + Math.max(0, maxOffset - Math.max(minOffset, offsets.get(queueId) ?? 0))
      }, 0)
    const stored = countAfter(new Map())
    if (stored === 0) return ''
    const groups = await consumerGroupsOfTopic(admin, address, topic)
    if (groups.length === 0) return `${stored} stored ${stored === 1 ? 'message' : 'messages'}`
    const counts: string[] = []
    for (const group of groups) {
      const progress = await progressAt(admin, [address], group, topic)
      const own = progress.queues.filter((queue) => queue.topic === topic)
      const count = countAfter(new Map(own.map((queue) => [queue.queueId, queue.consumerOffset])))
      if (count > 0) counts.push(`${count} for ${group}`)
    }
    // A filter may reject some of them.
    return counts.length === 0 ? '' : `unconsumed messages: up to ${counts.join(', ')}`
  } catch (error) {
    if (error instanceof RejectedError) return `messages that cannot be counted (${error.reason})`
    throw error
  }
}

/** For the output of a command. */
export function warningSections(warnings: readonly string[]): { kind: 'text'; text: string }[] {
  return warnings.map((text) => ({ kind: 'text', text: `Warning: ${text}` }))
}
