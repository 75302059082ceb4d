/**
 * The file `ringledger-anchor`. A header's checksum continues that of the entry before, so the
 * first header of a trimmed log can be checked only if that checksum is kept here. The file is
 * optional: if it is missing or corrupt, it is derived again from the first entry.
 */
import { type ChainAnchor, crc32, getInt64, setInt64 } from '@ringledger/protocol'
import { type Disk, isNoSpace, OpenMode } from '../disk/disk.ts'
import type { StoreLayout } from './config.ts'

const CHAIN_CRC_AT = 8
const PREVIOUS_CHAIN_CRC_AT = 12
const CHECKSUM_AT = 16
const ANCHOR_BYTES = 20

/** Needs no lock. Undefined if there is no valid record. */
export function readAnchor(disk: Disk, { anchorPath }: StoreLayout): ChainAnchor | undefined {
  if (!disk.exists(anchorPath)) return undefined
  const bytes = Buffer.alloc(ANCHOR_BYTES)
  const file = disk.open(anchorPath, OpenMode.READ)
  try {
    file.readAt(bytes, 0, ANCHOR_BYTES, 0)
  } finally {
    file.close()
  }
  const view = new DataView(bytes.buffer, bytes.byteOffset, ANCHOR_BYTES)
  if (view.getUint32(CHECKSUM_AT) !== crc32(bytes, 0, CHECKSUM_AT)) return undefined
  return {
    position: getInt64(view, 0),
    chainCrc: view.getUint32(CHAIN_CRC_AT),
    previousChainCrc: view.getUint32(PREVIOUS_CHAIN_CRC_AT),
  }
}

/** Durable on return, unless the disk is full: that must not stop a start or a deletion. */
export function writeAnchor(disk: Disk, layout: StoreLayout, anchor: ChainAnchor): void {
  const bytes = Buffer.alloc(ANCHOR_BYTES)
  const view = new DataView(bytes.buffer, bytes.byteOffset, ANCHOR_BYTES)
  setInt64(view, 0, anchor.position)
  view.setUint32(CHAIN_CRC_AT, anchor.chainCrc)
  view.setUint32(PREVIOUS_CHAIN_CRC_AT, anchor.previousChainCrc)
  view.setUint32(CHECKSUM_AT, crc32(bytes, 0, CHECKSUM_AT))
  const isNew = !disk.exists(layout.anchorPath)
  try {
    const file = disk.open(layout.anchorPath, isNew ? OpenMode.CREATE : OpenMode.WRITE)
    try {
      file.writeAt(bytes, 0, ANCHOR_BYTES, 0)
      file.syncMetadata()
    } finally {
      file.close()
    }
    if (isNew) disk.syncDirectory(layout.directory)
  } catch (error) {
    if (!isNoSpace(error)) throw error
  }
}
