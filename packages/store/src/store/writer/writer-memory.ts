/** The layout of the memory that the store shares with its writer thread. */
import { Doorbell, SpscRing } from 'sharedarraybuffer-ringbuffer'

const RING_BYTES = 256 * 1024
const FAILURE_TEXT_BYTES = 2048

/** The writer's progress, as 32-bit words. */
export const Word = { JOBS: 0, SYNCS: 1, FAILURES: 2, FAILURE_KIND: 3, TEXT_BYTES: 4 } as const
export const FailureKind = { NONE: 0, NO_SPACE: 1, FATAL: 2 } as const

export interface WriterShared {
  readonly bell: SharedArrayBuffer
  readonly storeBell: SharedArrayBuffer
  readonly jobs: SharedArrayBuffer
  readonly words: SharedArrayBuffer
  readonly failureText: SharedArrayBuffer
  /** Int32: `Disk.pendingRemovals` of the writer thread. */
  readonly pendingRemovals: SharedArrayBuffer
}

export function allocateWriter(storeBell: SharedArrayBuffer): WriterShared {
  return {
    bell: Doorbell.allocate(),
    storeBell,
    jobs: SpscRing.allocate(RING_BYTES),
    words: new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT * Object.keys(Word).length),
    failureText: new SharedArrayBuffer(FAILURE_TEXT_BYTES),
    pendingRemovals: new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT),
  }
}
