/** The shared memory of one log, which is passed to every thread that works on it. */
import {
  ARENA_AT,
  allocateWorkMemory,
  type SharedMemory,
  usesWebAssembly,
} from '@ringledger/hot-path'
import { allocateIoPort, type IoPort } from '@ringledger/io'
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

export function allocateLedgerShared(settings: LedgerSettings): LedgerShared {
  const { maxEntryBytes } = settings
  let sizeBytes = settings.arenaBytes
  while (sizeBytes < MIN_ENTRIES * (maxEntryBytes + 4096)) sizeBytes *= 2
  const dataBytes = LogArena.dataBytes(sizeBytes, maxEntryBytes)
  const workMemory = usesWebAssembly() ? allocateWorkMemory(dataBytes) : undefined
  const within = workMemory && { buffer: workMemory.buffer, offset: ARENA_AT }
  return {
    arena: LogArena.allocate({ sizeBytes, maxEntryBytes, within }),
    workMemory,
    ioPort: allocateIoPort(maxEntryBytes),
    coreBell: Doorbell.allocate(),
  }
}
