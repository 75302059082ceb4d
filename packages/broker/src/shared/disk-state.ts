/** How full the disks of the store are; -1 if that cannot be found out, as in RocketMQ. */
import type { Disk, DiskUsage } from '@ringledger/io'
import { diskUsage } from '@ringledger/io/readers'

export function diskUsageOf(directory: string): DiskUsage {
  try {
    return diskUsage(directory)
  } catch {
    return { totalBytes: 0, freeBytes: 0, usedRatio: -1 }
  }
}

export function usedRatioOf(disk: Disk, directory: string): number {
  try {
    return disk.usedRatio(directory)
  } catch {
    return -1
  }
}
