/**
 * Iterates over the fields of a protobuf message in place: `while (fields.next()) switch
 * (fields.number) …`. Only values that the caller keeps are copied.
 */
import { LedgerError } from '@ringledger/base'

const VARINT = 0
const FIXED64 = 1
const SIZED = 2
const FIXED32 = 5
const MAX_TAG = 0xffff_ffff

export class Fields {
  number = 0
  /** The value of a number; exact up to 2^53. */
  value = 0
  isNumber = false
  /** Where the value of a text, of bytes or of a message lies in `bytes`. */
  start = 0
  end = 0
  bytes: Buffer
  /** The lowest 32 bits of the value. */
  #lowest = 0
  #at: number
  #limit: number

  constructor(bytes: Buffer, start: number, end: number) {
    this.bytes = bytes
    this.#at = start
    this.#limit = end
  }

  /** Steps through another message from now on. For code that reads thousands a second. */
  reuse(bytes: Buffer, start: number, end: number): this {
    this.bytes = bytes
    this.#at = start
    this.#limit = end
    return this
  }

  /** @throws LedgerError BAD_REQUEST when the bytes are no protobuf. */
  next(): boolean {
    if (this.#at >= this.#limit) return false
    const tag = this.#varint()
    if (tag > MAX_TAG) throw broken(`the invalid field number ${Math.floor(tag / 8)}`)
    this.number = tag >>> 3
    this.value = 0
    this.start = this.#at
    const type = tag & 7
    this.isNumber = type === VARINT
    if (type === VARINT) this.value = this.#varint()
    else if (type === SIZED) this.#skipSized()
    else if (type === FIXED64) this.#at += 8
    else if (type === FIXED32) this.#at += 4
    else throw broken(`a field of the unsupported wire type ${type}`)
    this.end = this.#at
    if (this.#at > this.#limit) throw broken('a field that is longer than its message')
    return true
  }

  /** The fields of the message in this field. */
  inside(): Fields {
    return new Fields(this.bytes, this.start, this.end)
  }

  text(): string {
    return this.bytes.toString('utf8', this.start, this.end)
  }

  /** Milliseconds in a Timestamp or a Duration of google.protobuf. */
  time(): number {
    const time = this.inside()
    let milliseconds = 0
    while (time.next()) {
      if (time.number === 1) milliseconds += time.signed() * 1_000
      else if (time.number === 2) milliseconds += Math.floor(time.signed() / 1_000_000)
    }
    return milliseconds
  }

  /** A number that may be negative; those below -2^31 are not told apart. */
  signed(): number {
    return this.value >= 2 ** 63 ? this.#lowest | 0 : this.value
  }

  #skipSized(): void {
    const sizeBytes = this.#varint()
    this.start = this.#at
    this.#at += sizeBytes
  }

  #varint(): number {
    const { bytes } = this
    const first = this.#at < this.#limit ? (bytes[this.#at] as number) : 0x80
    if (first < 0x80) {
      this.#at += 1
      this.#lowest = first
      return first
    }
    const second = this.#at + 1 < this.#limit ? (bytes[this.#at + 1] as number) : 0x80
    if (second < 0x80) {
      this.#at += 2
      this.#lowest = (first & 0x7f) | (second << 7)
      return this.#lowest
    }
    let value = 0
    this.#lowest = 0
    for (let shift = 0, weight = 1; shift < 70; shift += 7, weight *= 128) {
      if (this.#at >= this.#limit) throw broken('a truncated varint')
      const byte = bytes[this.#at] as number
      this.#at += 1
      value += (byte & 0x7f) * weight
      if (shift < 32) this.#lowest |= (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
    throw broken('a varint that is too long')
  }
}

function broken(what: string): LedgerError {
  return new LedgerError('BAD_REQUEST', `the message is not valid protobuf: it has ${what}`)
}
