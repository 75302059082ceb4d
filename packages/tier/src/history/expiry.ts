/**
 * Finds the packs that topics no longer need. Invariants: a pack is given up only if all of its
 * messages are older than the topic's period; unless the period was shortened, the start of a
 * history moves at most twice as fast as time passes, so that a wrong clock cannot erase months.
 */
import { type Packs, type SpanRun, spanRunsOf } from './contract.ts'
import type { Inheritance } from './inherited-packs.ts'
import type { HistoryRows, TopicExpiry, TopicRow } from './uploader-messages.ts'

const MAX_PACE_MS = 3_600_000
const PACES_PER_PERIOD = 24
/** Leaders that change more often than every pace must expire too. */
const FIRST_EXPIRY_MS = 300_000

/** How long a topic's messages wait for their pack, and how often packs expire. */
export function paceMsOf({ retentionMs }: TopicRow): number {
  return Math.min(MAX_PACE_MS, retentionMs / PACES_PER_PERIOD)
}

/** When the topics of one leader's term were checked, in monotonic time. */
export class ExpirySchedule {
  readonly #startMs: number
  /** By topic id. */
  #checkedMs = new Map<number, number>()

  constructor(startMs: number) {
    this.#startMs = startMs
  }

  due(topics: readonly TopicRow[], nowMs: number): TopicRow[] {
    const known = this.#checkedMs
    this.#checkedMs = new Map(topics.map(({ id }) => [id, known.get(id) ?? this.#startMs]))
    return topics.filter((topic) => {
      // Its first offsets are not recorded yet.
      if (topic.trimmedRetentionMs === 0) return false
      const isChanged = topic.retentionMs !== topic.trimmedRetentionMs
      const isFirst = this.#checkedMs.get(topic.id) === this.#startMs
      const waitMs = Math.min(paceMsOf(topic), isFirst ? FIRST_EXPIRY_MS : MAX_PACE_MS)
      return isChanged || this.elapsedMs(topic, nowMs) >= waitMs
    })
  }

  elapsedMs({ id }: TopicRow, nowMs: number): number {
    return nowMs - (this.#checkedMs.get(id) ?? nowMs)
  }

  onChecked({ id }: TopicRow, nowMs: number): void {
    this.#checkedMs.set(id, nowMs)
  }
}

/** `elapsedMs`: since the topic's last expiry. Undefined if there is nothing to record. */
export async function findExpiry(
  packs: Pick<Packs, 'expiry' | 'firstPackStoredMs'>,
  topic: TopicRow,
  classes: HistoryRows['classes'],
  { wallMs, elapsedMs }: { wallMs: number; elapsedMs: number },
  inheritance: Inheritance,
): Promise<TopicExpiry | undefined> {
  const { name, id, retentionMs, trimmedRetentionMs } = topic
  let spans = spanRunsOf(topic, classes).map(
    (span): SpanRun => ({ ...span, inherited: inheritance.get(span.classId) }),
  )
  const oldestMs = (await packs.firstPackStoredMs(spans)) ?? Number.POSITIVE_INFINITY
  let beforeMs = wallMs - retentionMs
  if (retentionMs >= trimmedRetentionMs) beforeMs = Math.min(beforeMs, oldestMs + 1 + 2 * elapsedMs)
  const firstOffsets = new Map<number, number>()
  const firstPacks = new Map<number, number>()
  const raised = (span: SpanRun): SpanRun => ({
    ...span,
    firstPack: firstPacks.get(span.spanId) ?? span.firstPack,
  })
  let hasLostPack = false
  while (oldestMs < beforeMs) {
    const found = await packs.expiry(spans, beforeMs)
    if (found.firstPacks.length === 0) break
    for (const [queueId, offset] of found.firstOffsets) firstOffsets.set(queueId, offset)
    for (const [spanId, pack] of found.firstPacks) firstPacks.set(spanId, pack)
    hasLostPack ||= found.hasLostPack === true
    spans = spans.map(raised)
  }
  if (firstPacks.size === 0 && retentionMs === trimmedRetentionMs) return undefined
  return {
    name,
    id,
    retentionMs,
    firstOffsets: [...firstOffsets],
    firstPacks: [...firstPacks],
    hasLostPack,
  }
}
