/**
 * How much of its reserve a full disk has used, and which writes it still accepts
 * (docs/design/retention.md). The numbers are sent between replicas, so they never change.
 */

export const DiskLevel = {
  OK: 0,
  /** Beyond the threshold. The remaining space is the reserve. */
  FULL: 1,
  /** About half of the reserve is used. */
  LOW: 2,
  /** What is left is needed for elections, and to delete segments. */
  EXHAUSTED: 3,
} as const
export type DiskLevel = (typeof DiskLevel)[keyof typeof DiskLevel]

/** The highest level at which each kind of write is accepted. */
const ACCEPTED_UP_TO = {
  /** A producer's new message. */
  message: DiskLevel.OK,
  /** A stored message that is written again: a retry, a dead letter, a due timer, a commit. */
  copy: DiskLevel.FULL,
  /** A pop, an acknowledgement, a lock, consumer offsets or other metadata. */
  record: DiskLevel.LOW,
  /** A write without which retention cannot free space. */
  retention: DiskLevel.EXHAUSTED,
}
export type WriteKind = 'message' | 'copy' | 'record' | 'retention'

const LOW_ABOVE_RATIO = 0.95
const MAX_LAST_BYTES = 64 * 1024 ** 2

export function hasSpaceFor(kind: WriteKind, level: DiskLevel): boolean {
  return level <= ACCEPTED_UP_TO[kind]
}

export function isDiskLevel(value: unknown): value is DiskLevel {
  return Object.values<unknown>(DiskLevel).includes(value)
}

/** With less free space, the reserve is exhausted. */
export function lastReserveBytes(minimumFreeBytes: number): number {
  return Math.min(minimumFreeBytes / 4, MAX_LAST_BYTES)
}

export function levelOfFullDisk(
  freeBytes: number,
  usedRatio: number,
  minimumFreeBytes: number,
): DiskLevel {
  if (freeBytes < lastReserveBytes(minimumFreeBytes)) return DiskLevel.EXHAUSTED
  const isLow = freeBytes < minimumFreeBytes / 2 || usedRatio > LOW_ABOVE_RATIO
  return isLow ? DiskLevel.LOW : DiskLevel.FULL
}

/** The effect of each level, in the words that the log and the tools share. */
export const DISK_LEVEL_EFFECTS: Readonly<Record<DiskLevel, string>> = {
  0: 'all writes are accepted',
  1: 'new messages are rejected, and consumers continue',
  2: 'new messages are rejected, and retries, timer messages and commits of transactions wait',
  3: 'the reserve is used up, so sends, pops and acknowledgements are rejected; pulls continue',
}
