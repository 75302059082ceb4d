/** Tells operators who keeps expired segments, what releases them, and how long the disk lasts. */

import { shellWord } from '@ringledger/base'
import type { DiskUsage } from '@ringledger/io'
import type { RetentionHolder } from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import type { Holder } from './holds.ts'
import type { LogSegment } from './log-segments.ts'

const DAY_MS = 24 * 3_600_000
/** The leader needs a few rounds to move its messages, and nobody has to know of that. */
const MOVING_MS = 600_000

export interface Hold extends Holder {
  /** The start of the segment with the holder's oldest message. */
  readonly position: number
  readonly command: string
}

/** The result of a leader's search. Its positions are starts of segments. */
export interface FoundHolds {
  /** Nobody needs the log below it. */
  readonly keptPosition: number
  /** No consumer group does. Between the two are only messages that the leader can move. */
  readonly consumedPosition: number
  /** The first few, oldest first. */
  readonly holds: readonly Hold[]
}

/** Those that keep segments which were modified by `expiredMs`. */
export function holdersOf(
  holds: readonly Hold[],
  complete: readonly LogSegment[],
  expiredMs: number,
  lacksSpace: boolean,
): RetentionHolder[] {
  return holds.flatMap(({ position, ...holder }) => {
    const byMs = holder.kind === 'consumerGroup' || lacksSpace ? expiredMs : expiredMs - MOVING_MS
    const firstYoung = complete.findIndex(({ modifiedMs }) => modifiedMs > byMs)
    const expiredEnd = complete[(firstYoung < 0 ? complete.length : firstYoung) - 1]?.endPosition
    const keptBytes = (expiredEnd ?? 0) - position
    return keptBytes > 0 ? [{ ...holder, keptBytes }] : []
  })
}

/** The growth of the log in the last day, or as near to a day as the ends of segments tell. */
export function growthBytesPerMs(
  complete: readonly LogSegment[],
  endPosition: number,
  wallMs: number,
): number {
  const since = complete.findLast(({ modifiedMs }) => modifiedMs <= wallMs - DAY_MS) ?? complete[0]
  if (since === undefined || since.modifiedMs >= wallMs) return 0
  return Math.max(0, endPosition - since.endPosition) / (wallMs - since.modifiedMs)
}

/** Undefined if the log does not grow, or the disk cannot be measured. */
export function timeUntilFullMs(
  { usedBytes, freeBytes, usedRatio }: DiskUsage,
  bytesPerMs: number,
  settings: Pick<NodeSettings, 'diskSpaceWarningLevelRatio' | 'minimumFreeDiskBytes'>,
): number | undefined {
  if (bytesPerMs <= 0 || usedRatio < 0) return undefined
  const limitBytes = ((usedBytes + freeBytes) * settings.diskSpaceWarningLevelRatio) / 100
  const leftBytes = Math.min(limitBytes - usedBytes, freeBytes - settings.minimumFreeDiskBytes)
  return Math.min(Number.MAX_SAFE_INTEGER, Math.floor(Math.max(0, leftBytes) / bytesPerMs))
}

export function holderText(holder: RetentionHolder): string {
  const size = `${Math.ceil(holder.keptBytes / 2 ** 20)} MiB`
  return `${subjectOf(holder)} keep ${size} of expired log. ${remedyOf(holder)}`
}

/** For a disk that is full before a segment has expired. `hold` is in the oldest segment. */
export function unexpiredText(clusterName: string, hold: Hold | undefined): string {
  const remedy = `run: mqadmin deleteConsumedCommitLog -c ${shellWord(clusterName)}`
  if (hold === undefined) return `no segment has expired. To delete the consumed ones, ${remedy}`
  return `no segment has expired, and the oldest has ${subjectOf(hold)}. Once they are finished, ${remedy}`
}

function subjectOf({ kind, group, topic }: Holder): string {
  return {
    consumerGroup: `messages of ${topic} that the consumer group ${group} has not consumed`,
    deadLetters: `pending dead letters of the consumer group ${group}`,
    abandonedTransactions: 'abandoned transactions',
    openTransactions: 'open transactions',
  }[kind]
}

function remedyOf({ kind, group, command }: RetentionHolder): string {
  if (command !== '') return `To give them up, run: ${command}`
  return kind === 'consumerGroup'
    ? `To see why they wait, run: mqadmin consumerProgress -g ${shellWord(group)}`
    : 'Start their producers, which end them'
}
