/**
 * What an operator's changes to derived consumer groups and their parents require of consumers and
 * backlogs. Invariant: no accepted change silently drops a message or sends it to other consumers.
 */
import { isDeepStrictEqual } from 'node:util'
import { shellWord } from '@ringledger/base'
import {
  broadcastsToReaders,
  isRetryTopic,
  LANE_PROPERTY,
  lanePropertyOf,
  retryTopicOf,
} from '@ringledger/protocol'
import { type ConsumerGroupConfig, defaultConsumerGroupConfig } from '@ringledger/store/state'
import { requireOwnConfig } from '../../common/configs/derived-configs.ts'
import { invalid } from '../../common/context/request.ts'
import { existingPopRetryTopics } from '../../common/topics/pop-retry-topics.ts'
import { type LagContext, refreshLag, topicLag } from '../backlog/consumer-lag.ts'
import type { Needs } from '../context.ts'
import { broadcastsByRemoting } from '../groups/members/message-model.ts'
import { FOR_KEY_ORDER } from '../groups/members/presence.ts'

export type GroupChangeContext = LagContext & Needs<'consumers' | 'subscriptionGroups'>

/** The configuration to store for a requested one. @throws RequestError INVALID_PARAMETER */
export function checkDerivation(
  config: ConsumerGroupConfig,
  context: GroupChangeContext,
): ConsumerGroupConfig {
  const { store, subscriptionGroups } = context
  const { groupName: group, consumeEnable } = config
  const current = subscriptionGroups.get(group)
  const inherited = store.state.derived.baselineOf(group) && subscriptionGroups.wouldBe(group)
  if (inherited) {
    // RocketMQ's tools send the default for each setting that the operator has not named.
    const usual = [inherited, current, defaultConsumerGroupConfig(group)]
    const names = Object.keys(inherited) as (keyof ConsumerGroupConfig)[]
    const isOwn = (name: keyof ConsumerGroupConfig): boolean =>
      name !== 'consumeEnable' && !usual.some((one) => isDeepStrictEqual(one?.[name], config[name]))
    if (names.some(isOwn)) requireOwnConfig(store.state, group)
    return { ...inherited, consumeEnable }
  }
  if (lanePropertyOf(config) && !lanePropertyOf(current) && broadcastsByRemoting(context, group)) {
    throw invalid(
      `the attribute ${LANE_PROPERTY} is rejected: the consumers of ${group} are broadcasting`,
    )
  }
  if (current === undefined || broadcastsToReaders(current) === broadcastsToReaders(config)) {
    return config
  }
  requireStopped(group, context)
  const count = broadcastsToReaders(config) ? unconsumedOf(group, context, true) : 0
  if (count === 0) return config
  throw invalid(
    `consumer group ${group} cannot become broadcasting: no consumer would get its ${count} ` +
      'unconsumed messages. Consume them, or delete the consumer group with its offsets',
  )
}

/** @throws RequestError INVALID_PARAMETER */
export function checkDerivedDeletion(group: string, context: GroupChangeContext): void {
  const { derived, groups } = context.store.state
  const isBaseline = lanePropertyOf(groups.get(group)) !== undefined
  for (const lane of isBaseline ? derived.namedAfter(group) : []) {
    const problem = useOf(lane, context)
    if (problem !== undefined) throw invalid(`${group} cannot be deleted: its lane ${problem}`)
  }
  const baseline = groups.has(group) ? derived.baselineOf(group) : undefined
  const problem = baseline && (useOf(group, context) ?? remainderOf(group, baseline, context))
  if (problem) throw invalid(`${group} cannot be deleted: the lane ${problem}`)
}

function requireStopped(group: string, { consumers }: GroupChangeContext): void {
  const presence = consumers.of(group).presence(FOR_KEY_ORDER)
  if (presence.state === 'stopped') return
  const reason =
    presence.state === 'unknown'
      ? presence.reason
      : `its consumers would get other messages than they expect. Stop all of them, and try again after up to ${FOR_KEY_ORDER.silentMs / 1_000} s`
  throw invalid(`consumer group ${group} cannot change its message model: ${reason}`)
}

function useOf(lane: string, context: GroupChangeContext): string | undefined {
  const { derived } = context.store.state
  if (context.consumers.registered(lane)) return `${lane} has consumers. Stop them first`
  const topic = topicsOf(lane, context).find((one) => derived.isOpen(lane, one))
  return topic && `${lane} is open for ${topic}. It closes after laneGraceMs without consumers`
}

function remainderOf(
  lane: string,
  baseline: string,
  context: GroupChangeContext,
): string | undefined {
  const { derived } = context.store.state
  const waiting = `is handing its messages back. Let ${baseline} consume them, or drop them with`
  const topic = topicsOf(lane, context).find((one) => derived.spansOf(lane, one).length > 0)
  if (topic !== undefined)
    return `${waiting} mqadmin deleteGroupOffset -g ${shellWord(lane)} -t ${shellWord(topic)}`
  if (unconsumedOf(lane, context, false) === 0) return undefined
  return `${waiting} mqadmin skipAccumulatedMessage -g ${shellWord(lane)} -t <topic or retry topic> --dropRetries`
}

function topicsOf(group: string, { store }: GroupChangeContext): string[] {
  const topics: string[] = []
  store.state.forEachTopicOfGroup(group, (topic) => topics.push(topic))
  return topics.filter((topic) => !isRetryTopic(topic))
}

/** Retries and messages in flight, and with `withReady` the others too. @throws RequestError */
function unconsumedOf(group: string, context: GroupChangeContext, withReady: boolean): number {
  if (!refreshLag(context)) {
    throw invalid(`this leader is still counting the messages of ${group}. Try again in 10 s`)
  }
  return context.store.reads.blocking('administration', () => {
    let count = topicLag(context, retryTopicOf(group), group).messages
    for (const topic of topicsOf(group, context)) {
      const { messages, ready } = topicLag(context, topic, group)
      count += withReady ? messages : messages - ready
      for (const name of existingPopRetryTopics(context.store.state, topic, group)) {
        count += topicLag(context, name, group).messages
      }
    }
    return count
  })
}
