/**
 * The part of the work memory behind the arena: the read cache, and at the end an area for each
 * thread that packs messages. Invariant: no two threads share an area.
 */
import { assert } from '@ringledger/base'
import { ARENA_AT, MessagePacker, PACK_AREA_BYTES, type WorkModule } from '@ringledger/hot-path'
import { regionBuffer } from 'sharedarraybuffer-ringbuffer'
import type { CacheSizes, ReaderShared } from './reader-port.ts'

/** The numbers of the threads that pack messages. */
export const Packer = { BROKER: 0, CORE: 1, FIRST_NETWORK: 2 } as const

export function spareWorkBytes({ cacheBytes }: CacheSizes, networkWorkers: number): number {
  return cacheBytes + (Packer.FIRST_NETWORK + networkWorkers) * PACK_AREA_BYTES
}

/** Once for each thread. Its sources are numbered by `Source`. */
export function openPacker(
  work: WorkModule,
  { cache, recent }: ReaderShared,
  thread: number,
): MessagePacker {
  const area = work.bytes.length - (thread + 1) * PACK_AREA_BYTES
  assert(area >= cache.offset + cache.sizeBytes, 'each thread that packs has an area')
  return new MessagePacker(work, area, [ARENA_AT, regionBuffer(recent), cache.offset])
}
