/** Disk usage of the store's directories. The ratio is -1 if it is unavailable, as in RocketMQ. */
import type { Disk, DiskUsage } from '@ringledger/io'
import { diskUsage } from '@ringledger/io/readers'

export function diskUsageOf(directory: string): DiskUsage {
  try {
    return diskUsage(directory)
  } catch {
    return { totalBytes: 0, freeBytes: 0, usedBytes: 0, usedRatio: -1 }
  }
}

export function usedRatioOf(disk: Disk, directory: string): number {
  try {
    return disk.usedRatio(directory)
  } catch {
    return -1
  }
}
