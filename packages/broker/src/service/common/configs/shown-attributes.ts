/**
 * Converts topic attributes between their stored form and the form that clients see. Some are
 * stored under names that RocketMQ does not have. Invariant: no client sees such a name.
 */
import {
  HISTORY_RETENTION,
  RETRY_HISTORY_SOURCES,
  STATIC_EPOCH,
  STATIC_QUEUES,
  type TopicConfig,
  withoutRemovedRanges,
} from '@ringledger/store/state'

type Attributes = Readonly<Record<string, string>>

/**
 * The queue type requested at creation. In a BatchCQ queue, RocketMQ stores a batch as one message,
 * which clients unpack. Here each message of a batch is stored separately, at the same queue
 * offset, so the topic has ordinary queues.
 */
const WANTED_QUEUE_TYPE = 'queue.type.wanted'
const QUEUE_TYPE = 'queue.type'
export const BATCH_QUEUE = 'BatchCQ'

export function shownAttributes(stored: Attributes): Attributes {
  const {
    [STATIC_EPOCH]: epoch,
    [STATIC_QUEUES]: share,
    [WANTED_QUEUE_TYPE]: wanted,
    [RETRY_HISTORY_SOURCES]: sources,
    ...attributes
  } = withoutRemovedRanges(stored)
  // The broker has set it, and would reject it from a tool that copies the topic.
  if (sources !== undefined) delete attributes[HISTORY_RETENTION]
  return wanted === undefined ? attributes : { ...attributes, [QUEUE_TYPE]: wanted }
}

/** The attributes that the broker has given a retry topic for its history. */
export function onlyRetryHistory(stored: Attributes): Attributes {
  const { [RETRY_HISTORY_SOURCES]: sources, [HISTORY_RETENTION]: period } = stored
  if (sources === undefined || period === undefined) return {}
  return { [RETRY_HISTORY_SOURCES]: sources, [HISTORY_RETENTION]: period }
}

export function shownTopic(config: TopicConfig): TopicConfig {
  return { ...config, attributes: { ...shownAttributes(config.attributes) } }
}

/** `before`: what is stored; undefined for a new topic. */
export function storedAttributes(
  shown: Attributes,
  before: Attributes | undefined,
): Record<string, string> {
  const hidden = Object.fromEntries(
    Object.entries(before ?? {}).filter(
      ([name]) => name === STATIC_EPOCH || name === STATIC_QUEUES,
    ),
  )
  const { [QUEUE_TYPE]: type, ...attributes } = shown
  // Topics migrated from Apache's store have real batch queues.
  const isReal = type !== BATCH_QUEUE || before?.[QUEUE_TYPE] === BATCH_QUEUE
  return isReal ? { ...shown, ...hidden } : { ...attributes, ...hidden, [WANTED_QUEUE_TYPE]: type }
}
