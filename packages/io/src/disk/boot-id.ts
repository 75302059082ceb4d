/** Identifies a boot of the host. Unsynced writes of an earlier boot may be lost. */
import { type Disk, DiskError, OpenMode } from './disk.ts'
import { NodeDisk } from './disk-node.ts'
import { withFile } from './whole-files.ts'

const BOOT_ID_PATH = '/proc/sys/kernel/random/boot_id'
const BOOT_ID_BYTES = 36

/** The kernel's boot id, or a unique string if there is none. */
export function readBootId(disk: Disk = new NodeDisk()): string {
  if (disk.bootId !== undefined) return disk.bootId
  const bytes = Buffer.alloc(BOOT_ID_BYTES)
  try {
    const count = withFile(disk, BOOT_ID_PATH, OpenMode.READ, (file) =>
      file.readAt(bytes, 0, bytes.length, 0),
    )
    if (count === bytes.length) return bytes.toString()
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
  }
  return `unknown ${disk.uniqueId()}`
}
