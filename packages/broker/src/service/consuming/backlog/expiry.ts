/** How long retention still keeps a consumer group's unconsumed messages. */
import { type Expiry, sqsRetentionMsOf, sqsTopicOf } from '@ringledger/protocol'
import { keepsUnconsumed } from '@ringledger/settings'
import { historyRetentionMs, retentionMs, type TopicConfig } from '@ringledger/store/state'
import type { QueueView } from '../../common/context/store-view.ts'
import type { Needs } from '../context.ts'
import { isKeptFor } from './kept.ts'

const HOUR_MS = 3_600_000

/** The earlier of `known` and the expiry of a message of this queue, if it has one. */
export function earlierExpiry(
  context: Needs<'clock' | 'consumers' | 'offsets' | 'settings' | 'store'>,
  known: Expiry | undefined,
  queue: QueueView,
  group: string,
  storedMs: number,
): Expiry | undefined {
  if (storedMs <= 0) return known
  const { settings, store } = context
  const isKept = (): boolean => isKeptFor(context, queue, group)
  const hours =
    keepsUnconsumed(settings) && store.reads.blocking('first offset', isKept)
      ? Number.POSITIVE_INFINITY
      : settings.fileReservedTime
  const config = store.state.topics.get(queue.topic)
  const ofGroup = store.state.groups.get(group)
  const ownMs = sqsTopicOf(ofGroup) === queue.topic ? sqsRetentionMsOf(ofGroup) : undefined
  const periodMs = Math.min(retentionPeriodMs(hours, config), ownMs ?? Number.POSITIVE_INFINITY)
  if (!Number.isFinite(periodMs)) return known
  const leftMs = Math.max(0, Math.min(periodMs, storedMs + periodMs - context.clock.wallMs()))
  if (known !== undefined && known.leftMs <= leftMs) return known
  return {
    leftMs,
    retentionMs: periodMs,
    ...(retentionMs(config) === periodMs && { isOfTopic: true }),
    ...(ownMs === periodMs && { isOfQueue: true }),
  }
}

export function retentionPeriodMs(
  logHours: number,
  config: Pick<TopicConfig, 'attributes'> | undefined,
): number {
  const logMs = logHours * HOUR_MS
  if (config === undefined) return logMs
  return Math.min(
    retentionMs(config) ?? Number.POSITIVE_INFINITY,
    Math.max(logMs, historyRetentionMs(config) ?? 0),
  )
}
