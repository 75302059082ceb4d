/**
 * The write buffer of one queue: its unwritten units, and possibly some written ones. Invariant:
 * `written <= units <= capacity`. Unit k of the buffer has the queue offset `first + k`.
 */
import { CQ_UNIT_BYTES } from '@ringledger/protocol'

export const SMALLEST_BUFFER_UNITS = 16
export const LARGEST_BUFFER_UNITS = 256

export class UnitBuffer {
  readonly capacity: number
  readonly bytes: Buffer
  readonly view: DataView
  first: number
  units = 0
  /** This many units, from the first one on, are in the file, too. */
  written = 0

  constructor(capacity: number, first: number) {
    this.capacity = capacity
    this.bytes = Buffer.allocUnsafeSlow(capacity * CQ_UNIT_BYTES)
    this.view = new DataView(this.bytes.buffer, this.bytes.byteOffset, this.bytes.length)
    this.first = first
  }

  /** A larger buffer with the same units. */
  grown(capacity: number): UnitBuffer {
    const larger = new UnitBuffer(capacity, this.first)
    this.bytes.copy(larger.bytes, 0, 0, this.units * CQ_UNIT_BYTES)
    larger.units = this.units
    larger.written = this.written
    return larger
  }
}
