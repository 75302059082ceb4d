/**
 * Fragmentation on the rings to and from the broker thread. A request, response or append that is
 * too long for one frame is split into parts and reassembled by the reader. Invariant: the parts of
 * one item are consecutive, with no other frame between them.
 *
 * ```
 * part   0 int32 id: of the connection; for an append its queue's slot, -1 or `OWN_SLOTS`
 *        4 int32 bytes of the whole item
 *        8 float64 sequence of an append; of a pop's delivery, the size of its messages; else 0
 *       16 bytes of this part
 * ```
 */
import { assert } from '@ringledger/base'
import type { SpscRing } from 'sharedarraybuffer-ringbuffer'

const HEAD_BYTES = 16
/** Maximum size of a part, so that even a nearly full ring soon has capacity for the next. */
export const PART_BYTES: number = 128 * 1024
/** What a frame takes in its ring at most, in addition to its payload. */
const FRAME_OVERHEAD_BYTES = 16

/** The writing end of a ring. Each thread handles a full ring differently. */
export interface FrameWriter {
  readonly ring: SpscRing
  /** Returns where the payload goes in the ring's bytes. `ring.commit()` must follow. */
  claim(type: number, sizeBytes: number): number
}

/** The free capacity that guarantees that an item of this length fits, despite wrap-around. */
export function itemCapacityBytes(sizeBytes: number): number {
  const parts = Math.ceil(sizeBytes / PART_BYTES)
  return sizeBytes + parts * (HEAD_BYTES + FRAME_OVERHEAD_BYTES) + PART_BYTES
}

/**
 * Claims space for a single-part item, to be filled in place. Returns its offset; `ring.commit()`
 * must follow.
 */
export function claimShortItem(
  writer: FrameWriter,
  type: number,
  id: number,
  sizeBytes: number,
): number {
  return claimPart(writer, type, id, 0, sizeBytes, sizeBytes)
}

/** Writes the item that `bytes` hold from `start` to `end`, in as many parts as it needs. */
export function writeItem(
  writer: FrameWriter,
  type: number,
  id: number,
  sequence: number,
  bytes: Buffer,
  start = 0,
  end: number = bytes.length,
): void {
  const { ring } = writer
  let at = start
  do {
    const partBytes = Math.min(PART_BYTES, end - at)
    const offset = claimPart(writer, type, id, sequence, end - start, partBytes)
    bytes.copy(ring.bytes, offset, at, at + partBytes)
    ring.commit()
    at += partBytes
  } while (at < end)
}

function claimPart(
  writer: FrameWriter,
  type: number,
  id: number,
  sequence: number,
  itemBytes: number,
  partBytes: number,
): number {
  const offset = writer.claim(type, HEAD_BYTES + partBytes)
  const { view } = writer.ring
  view.setInt32(offset, id, true)
  view.setInt32(offset + 4, itemBytes, true)
  view.setFloat64(offset + 8, sequence, true)
  return offset + HEAD_BYTES
}

const views = new WeakMap<Buffer, DataView>()

/** For an item's buffer, which is nearly always that of its ring. */
export function viewOf(bytes: Buffer): DataView {
  const known = views.get(bytes)
  if (known !== undefined) return known
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  views.set(bytes, view)
  return view
}

/** Joins the parts that arrive in one ring. */
export class PartJoiner {
  /** Head of the item that `add` returned last, and where it lies in the buffer. */
  id = -1
  sequence = 0
  start = 0
  end = 0
  readonly #ring: SpscRing
  /** The item whose last part has not arrived yet. */
  #item: Buffer | undefined
  #filledBytes = 0

  constructor(ring: SpscRing) {
    this.#ring = ring
  }

  /**
   * Takes the part in the frame at `offset`. With an item's last part, returns the buffer that
   * holds the whole item until the next frame is read; a short item stays in the ring.
   */
  add(offset: number, frameBytes: number): Buffer | undefined {
    const { view, bytes } = this.#ring
    const itemBytes = view.getInt32(offset + 4, true)
    const partStart = offset + HEAD_BYTES
    const partEnd = offset + frameBytes
    this.id = view.getInt32(offset, true)
    this.sequence = view.getFloat64(offset + 8, true)
    if (partEnd - partStart === itemBytes) {
      this.start = partStart
      this.end = partEnd
      return bytes
    }
    this.#item ??= Buffer.allocUnsafeSlow(itemBytes)
    const item = this.#item
    const filledBytes = this.#filledBytes + partEnd - partStart
    assert(filledBytes <= item.length, 'the parts of an item are as long as the item')
    bytes.copy(item, this.#filledBytes, partStart, partEnd)
    this.#filledBytes = filledBytes
    if (filledBytes < item.length) return undefined
    this.#item = undefined
    this.#filledBytes = 0
    this.start = 0
    this.end = item.length
    return item
  }
}
