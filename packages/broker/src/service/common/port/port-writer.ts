/**
 * The broker thread's producer end of a ring to another thread. It blocks while the ring is full.
 * That cannot deadlock, because the reader is an event loop that never waits for the broker thread.
 */
import {
  type Doorbell,
  type FrameShape,
  type FrameValues,
  type SpscRing,
  writeFrame,
} from 'sharedarraybuffer-ringbuffer'
import { type FrameWriter, PART_BYTES } from '../../../shared/frame-parts.ts'

const FULL_RING_WAIT_MS = 5

export class PortWriter implements FrameWriter {
  readonly ring: SpscRing
  readonly #readerBell: Doorbell
  readonly #ownBell: Doorbell
  readonly #beforeWait: () => void

  /**
   * `beforeWait` publishes the frames in all rings, in the order that their readers rely on. It
   * throws if the readers have exited.
   */
  constructor(ring: SpscRing, readerBell: Doorbell, ownBell: Doorbell, beforeWait: () => void) {
    this.ring = ring
    this.#readerBell = readerBell
    this.#ownBell = ownBell
    this.#beforeWait = beforeWait
  }

  /** Offset for the payload; `ring.commit()` must follow. @throws LedgerError CLOSED */
  claim(type: number, sizeBytes: number): number {
    let offset = this.ring.claim(sizeBytes, type)
    while (offset < 0) {
      this.#waitFor(sizeBytes)
      offset = this.ring.claim(sizeBytes, type)
    }
    return offset
  }

  /** Its texts are far smaller than a part. @throws LedgerError CLOSED */
  write<Shape extends FrameShape>(shape: Shape, values: FrameValues<Shape>): void {
    while (!writeFrame(this.ring, shape, values)) this.#waitFor(PART_BYTES)
  }

  #waitFor(sizeBytes: number): void {
    this.#beforeWait()
    this.#ownBell.wait(FULL_RING_WAIT_MS, () => this.ring.freeBytes > 2 * sizeBytes)
  }

  flush(): void {
    if (this.ring.publish()) this.#readerBell.ring()
  }
}
