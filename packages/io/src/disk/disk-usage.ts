/**
 * File system usage, computed as in RocketMQ: a percentage, rounded up, of the space available to
 * unprivileged processes.
 */
import { statfsSync } from 'node:fs'

/** The unit of `Stats.blocks`. */
export const STAT_BLOCK_BYTES = 512

export interface DiskUsage {
  readonly totalBytes: number
  /** The space that an ordinary process can still use. */
  readonly freeBytes: number
  /** As `df` shows it: without the blocks that are reserved for the superuser. */
  readonly usedBytes: number
  /** 0 to 1; -1 if it is unknown. */
  readonly usedRatio: number
}

/** Throws the system's error if the directory does not exist. */
export function diskUsage(directory: string): DiskUsage {
  const { bsize, blocks, bavail, bfree } = statfsSync(directory)
  const used = blocks - bfree
  const usedRatio = used + bavail > 0 ? Math.ceil((used * 100) / (used + bavail)) / 100 : -1
  return {
    totalBytes: blocks * bsize,
    freeBytes: bavail * bsize,
    usedBytes: used * bsize,
    usedRatio,
  }
}
