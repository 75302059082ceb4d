/**
 * Gives a retry topic a history when it gets retries of a topic that has one
 * (docs/design/history.md). Invariant: the retry topic's period is at least that of each such
 * topic, and its record precedes the first retry, so no retry expires before its message.
 */
import { assert } from '@ringledger/base'
import { isRetryTopic } from '@ringledger/protocol'
import {
  HISTORY_RETENTION,
  historyRetentionMs,
  isBatchTopic,
  RETRY_HISTORY_SOURCES,
  retentionMs,
  type TopicConfig,
  withoutHistory,
} from '@ringledger/store/state'
import type { Needs } from '../context/context.ts'
import type { ChangeFailure, OnChange } from '../context/state-changes.ts'

/** Stands for all topics when their names would not fit into an attribute. */
const ALL = '*'
const MAX_SOURCES_LENGTH = 4_000

export type RetryHistoryContext = Needs<'changes' | 'store' | 'topics'>

/**
 * Whether a message may be written to the topic now. `fresh`: its configuration if it is new.
 * `source`: for a retry, the topic of its original.
 */
export function isTopicReady(
  context: RetryHistoryContext,
  fresh: TopicConfig,
  source: string | undefined,
): boolean {
  return missingConfig(context, fresh, source) === undefined
}

/** Like `Topics.create`, for a topic that is not ready. */
export function prepareTopic(
  context: RetryHistoryContext,
  fresh: TopicConfig,
  source: string | undefined,
  onDone: OnChange,
): ChangeFailure {
  const config = missingConfig(context, fresh, source)
  assert(config !== undefined, 'the topic is ready')
  return context.topics.create(config, (failure) => {
    // It may have joined the creation for another source.
    const isLacking =
      failure === undefined &&
      context.topics.get(fresh.topicName) !== undefined &&
      !isTopicReady(context, fresh, source)
    const outcome = isLacking ? prepareTopic(context, fresh, source, onDone) : failure
    if (!isLacking || outcome !== undefined) onDone(outcome)
  })
}

function missingConfig(
  context: RetryHistoryContext,
  fresh: TopicConfig,
  source: string | undefined,
): TopicConfig | undefined {
  const { changes, store, topics } = context
  const known = topics.get(fresh.topicName)
  if (source === undefined || !store.state.history.topics.has(source) || isRetryTopic(source)) {
    // The defaults would replace the settings of an operator's creation in flight.
    return known === undefined ? (changes.latestTopic(fresh.topicName, known) ?? fresh) : undefined
  }
  const latest = changes.latestTopic(fresh.topicName, known)
  // A record would undo the deletion in flight.
  if (known !== undefined && latest === undefined) return undefined
  const wanted = withRetryHistory(context, latest ?? fresh, source)
  return known && hasSameHistory(wanted, known) && wanted === latest ? undefined : wanted
}

/** With the longest period that its sources have now. Returns `config` itself if it has that. */
export function withRetryHistory(
  context: Needs<'store' | 'topics'>,
  config: TopicConfig,
  newSource?: string,
): TopicConfig {
  const { history } = context.store.state
  const names = new Set(config.attributes[RETRY_HISTORY_SOURCES]?.split(','))
  if (newSource !== undefined) names.add(newSource)
  const sources = [...(names.has(ALL) ? history.topics.keys() : names)]
    .filter((name) => history.topics.has(name) && !isRetryTopic(name))
    .flatMap((name) => context.topics.get(name) ?? [])
  const periodMsOf = (source: TopicConfig): number => historyRetentionMs(source) ?? 0
  const [longest] = sources.toSorted((one, other) => periodMsOf(other) - periodMsOf(one))
  const period = longest?.attributes[HISTORY_RETENTION]
  let wanted = withoutHistory(config)
  // With `retention.time`, an administrator has chosen how long these retries live.
  if (period !== undefined && retentionMs(config) === undefined && !isBatchTopic(config)) {
    const list = sources.map(({ topicName }) => topicName).join(',')
    const text = names.has(ALL) || list.length > MAX_SOURCES_LENGTH ? ALL : list
    const own = { [HISTORY_RETENTION]: period, [RETRY_HISTORY_SOURCES]: text }
    wanted = { ...config, attributes: { ...config.attributes, ...own } }
  }
  // At the limit of periods the history keeps its present one, which is better than no retry.
  return hasSameHistory(wanted, config) || history.problemOf(wanted) !== undefined ? config : wanted
}

function hasSameHistory(
  { attributes: one }: TopicConfig,
  { attributes: other }: TopicConfig,
): boolean {
  return (
    one[HISTORY_RETENTION] === other[HISTORY_RETENTION] &&
    one[RETRY_HISTORY_SOURCES] === other[RETRY_HISTORY_SOURCES]
  )
}
