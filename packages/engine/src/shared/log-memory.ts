/** The shared memory of one log, which is passed to every thread that works on it. */
import {
  ARENA_AT,
  allocateWorkMemory,
  type SharedMemory,
  usesWebAssembly,
} from '@ringledger/hot-path'
import { allocateIoPort, type IoPort } from '@ringledger/io/readers'
import { Doorbell, LogArena, type LogArenaShared } from 'sharedarraybuffer-ringbuffer'
import type { LedgerSettings } from './settings.ts'

export interface LedgerShared {
  readonly arena: LogArenaShared
  /** Holds the arena where the work per message is done in WebAssembly. */
  readonly workMemory?: SharedMemory | undefined
  readonly ioPort: IoPort
  /** Doorbell of the core thread. */
  readonly coreBell: SharedArrayBuffer
}

/** The arena holds at least this many entries of the greatest length. */
const MIN_ENTRIES = 4

/** An entry and its padding leave the rest of the arena to barriers. */
const ENTRY_SHARE = 127 / 256
/** An entry and its padding must fit into a frame between peers. Every message of a broker does. */
const MAX_CAPACITY_BYTES = 32 * 1024 * 1024 * ENTRY_SHARE

function arenaBytesOf({ arenaBytes, maxEntryBytes }: LedgerSettings): number {
  let sizeBytes = arenaBytes
  while (sizeBytes < MIN_ENTRIES * (maxEntryBytes + 4096)) sizeBytes *= 2
  return sizeBytes
}

/**
 * The longest entry that a replica replicates, repairs and copies. `maxEntryBytes` limits only new
 * ones, and may have been higher. The memory for the difference is untouched until it is needed.
 */
export function entryCapacityOf(settings: LedgerSettings): number {
  const shareBytes = Math.floor(arenaBytesOf(settings) * ENTRY_SHARE)
  return Math.max(settings.maxEntryBytes, Math.min(shareBytes, MAX_CAPACITY_BYTES))
}

/** The work memory has `spareBytes` for the caller; see `spareAddressOf`. */
export function allocateLedgerShared(settings: LedgerSettings, spareBytes = 0): LedgerShared {
  const { maxEntryBytes } = settings
  const sizeBytes = arenaBytesOf(settings)
  const entryCapacityBytes = entryCapacityOf(settings)
  const dataBytes = LogArena.dataBytes(sizeBytes, entryCapacityBytes)
  const workMemory = usesWebAssembly() ? allocateWorkMemory(dataBytes, spareBytes) : undefined
  const within = workMemory && { buffer: workMemory.buffer, offset: ARENA_AT }
  return {
    arena: LogArena.allocate({ sizeBytes, maxEntryBytes, entryCapacityBytes, within }),
    workMemory,
    ioPort: allocateIoPort(entryCapacityBytes),
    coreBell: Doorbell.allocate(),
  }
}
