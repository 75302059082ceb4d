/** How long retention still keeps a consumer group's unconsumed messages. */
import type { Expiry } from '@ringledger/protocol/internal'
import { historyRetentionMs, retentionMs } from '@ringledger/store/state'
import type { Needs } from '../context/context.ts'
import type { QueueView } from '../context/store-view.ts'

const HOUR_MS = 3_600_000

/** The earlier of `known` and the expiry of a message of this queue. A full disk may be sooner. */
export function earlierExpiry(
  context: Needs<'clock' | 'settings' | 'store'>,
  known: Expiry | undefined,
  queue: QueueView,
  storedMs: number,
): Expiry | undefined {
  if (storedMs <= 0) return known
  const periodMs = retentionPeriodMs(context, queue.topic)
  const leftMs = Math.max(0, Math.min(periodMs, storedMs + periodMs - context.clock.wallMs()))
  return known !== undefined && known.leftMs <= leftMs ? known : { leftMs, retentionMs: periodMs }
}

function retentionPeriodMs(
  { settings, store }: Needs<'settings' | 'store'>,
  topic: string,
): number {
  const logMs = settings.fileReservedTime * HOUR_MS
  const config = store.state.topics.get(topic)
  if (config === undefined) return logMs
  return Math.min(
    retentionMs(config) ?? Number.POSITIVE_INFINITY,
    Math.max(logMs, historyRetentionMs(config) ?? 0),
  )
}
