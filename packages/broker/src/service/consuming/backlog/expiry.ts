/** How long retention still keeps a consumer group's unconsumed messages. */
import type { Expiry } from '@ringledger/protocol'
import { historyRetentionMs, retentionMs, type TopicConfig } from '@ringledger/store/state'
import type { QueueView } from '../../common/context/store-view.ts'
import type { Needs } from '../context.ts'

const HOUR_MS = 3_600_000

/** The earlier of `known` and the expiry of a message of this queue. A full disk may be sooner. */
export function earlierExpiry(
  context: Needs<'clock' | 'settings' | 'store'>,
  known: Expiry | undefined,
  queue: QueueView,
  storedMs: number,
): Expiry | undefined {
  if (storedMs <= 0) return known
  const periodMs = retentionPeriodMs(
    context.settings.fileReservedTime,
    context.store.state.topics.get(queue.topic),
  )
  const leftMs = Math.max(0, Math.min(periodMs, storedMs + periodMs - context.clock.wallMs()))
  return known !== undefined && known.leftMs <= leftMs ? known : { leftMs, retentionMs: periodMs }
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
