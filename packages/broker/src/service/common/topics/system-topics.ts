/**
 * The topics that every RocketMQ broker has. Clients, the proxy and `mqadmin` need the routes of
 * some, above all of those with the names of the cluster and the broker.
 */
import {
  isSystemTopic,
  replyTopicOf,
  SystemTopic,
  TopicPerm,
  topicNameProblem,
} from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import { defaultTopicConfig, type TopicConfig } from '@ringledger/store/state'
import type { Needs } from '../context/context.ts'
import { invalid } from '../context/request.ts'

const BENCHMARK_QUEUES = 1_024
const CLUSTER_TOPIC_QUEUES = 16
const REVIVE_QUEUES = 8

/** `delayLevels`: number of delay levels, each of which has a queue. */
export function systemTopics(settings: NodeSettings, delayLevels: number): TopicConfig[] {
  const { brokerClusterName, brokerName, defaultTopicQueueNums } = settings
  const { READ_WRITE, READ_WRITE_INHERIT, INHERIT } = TopicPerm
  const topics: [name: string, queues: number, perm: number][] = [
    [SystemTopic.SELF_TEST, 1, READ_WRITE],
    [SystemTopic.BENCHMARK, BENCHMARK_QUEUES, READ_WRITE],
    [brokerClusterName, CLUSTER_TOPIC_QUEUES, READ_WRITE_INHERIT],
    [brokerName, 1, READ_WRITE_INHERIT],
    [SystemTopic.OFFSET_MOVED_EVENT, 1, READ_WRITE],
    [SystemTopic.SCHEDULE, delayLevels, READ_WRITE],
    [replyTopicOf(brokerClusterName), 1, READ_WRITE],
    [`rmq_sys_REVIVE_LOG_${brokerClusterName}`, REVIVE_QUEUES, READ_WRITE],
    [`rmq_sys_SYNC_BROKER_MEMBER_${brokerName}`, 1, INHERIT],
    [SystemTopic.TRANS_HALF, 1, READ_WRITE],
    [SystemTopic.TRANS_OP_HALF, 1, READ_WRITE],
    [SystemTopic.TIMER, 1, READ_WRITE],
  ]
  if (settings.autoCreateTopicEnable) {
    topics.push([SystemTopic.AUTO_CREATE_TOPIC_KEY, defaultTopicQueueNums, READ_WRITE_INHERIT])
  }
  if (settings.traceTopicEnable) topics.push([settings.msgTraceTopicName, 1, READ_WRITE])
  return topics.map(([name, queues, perm]) => defaultTopicConfig(name, queues, perm))
}

/** Names that no administrator may create or delete. */
export function systemTopicNames(context: Needs<'delayLevelsMs' | 'settings'>): Set<string> {
  const { STATE, ...visible } = SystemTopic
  const own = systemTopics(context.settings, context.delayLevelsMs.length)
  return new Set([...Object.values(visible), ...own.map(({ topicName }) => topicName)])
}

/** @throws RequestError INVALID_PARAMETER for a name that an administrator may not use. */
export function checkTopicName(topic: string, context: Needs<'delayLevelsMs' | 'settings'>): void {
  const problem = topicNameProblem(topic)
  if (problem !== undefined) throw invalid(problem)
  if (isSystemTopic(topic) || systemTopicNames(context).has(topic)) {
    throw invalid(`The topic[${topic}] is conflict with system topic.`)
  }
}
