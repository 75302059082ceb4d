/**
 * Finds some fields in the JSON header of a request without a body, in whichever order a client
 * writes them. Invariant: either the result agrees with `decodeCommand`, or `scan` returns false
 * and the caller uses `decodeCommand`.
 */
import { FRAME_HEADER_AT } from './frame.ts'
import { FAILED, isText, skipText } from './json-bytes.ts'

const [COMMA, ZERO, COLON, OPEN, CLOSE] = [0x2c, 0x30, 0x3a, 0x7b, 0x7d]
const MAX_INT = 2_147_483_647
/** Longer numbers are not exact. */
const MAX_DIGITS = 15
/** The members that are numbers, then the fields. Others must be strings, and are ignored. */
const MEMBERS = ['flag', 'opaque', 'version', 'code', 'extFields']
const [FLAG, OPAQUE, CODE, EXT] = [0, 1, 3, 4]

export class HeaderScanner<Field extends string> {
  readonly #head: Buffer
  readonly #names: readonly string[]
  /** For each name: where its value begins and ends. */
  readonly #places: Int32Array
  #bytes: Buffer = Buffer.alloc(0)
  /** A bit for each name. */
  #found = 0

  constructor(code: number, fields: readonly Field[]) {
    this.#head = Buffer.from(`{"code":${code},`)
    this.#names = [...MEMBERS, ...fields]
    this.#places = new Int32Array(2 * this.#names.length)
  }

  get flag(): number {
    return this.#number(FLAG)
  }

  get opaque(): number {
    return this.#number(OPAQUE)
  }

  /** The frame is `bytes[start..end)`, from its length field on. It must stay until the next call. */
  scan(bytes: Buffer, start: number, end: number): boolean {
    const head = this.#head
    const headerAt = start + FRAME_HEADER_AT
    if (end - headerAt <= head.length) return false
    for (let at = 0; at < head.length; at++) if (bytes[headerAt + at] !== head[at]) return false
    if (bytes.readInt32BE(start + 4) !== end - headerAt) return false
    this.#bytes = bytes
    this.#found = 1 << CODE
    if (this.#scanMembers(headerAt + head.length, end, false) !== end) return false
    return this.flag >= 0 && this.opaque >= 0
  }

  /** Undefined if the field is absent. */
  text(field: Field): string | undefined {
    const name = this.#names.lastIndexOf(field)
    if ((this.#found & (1 << name)) === 0) return undefined
    return this.#bytes.toString('latin1', this.#places[2 * name], this.#places[2 * name + 1])
  }

  /** -1 unless the field is only digits, without a needless zero. */
  number(field: Field): number {
    return this.#number(this.#names.lastIndexOf(field))
  }

  #number(name: number): number {
    const bytes = this.#bytes
    const start = this.#places[2 * name] as number
    const end = this.#places[2 * name + 1] as number
    if ((this.#found & (1 << name)) === 0 || end === start || end - start > MAX_DIGITS)
      return FAILED
    if (bytes[start] === ZERO && end > start + 1) return FAILED
    let value = 0
    for (let at = start; at < end; at++) {
      const digit = (bytes[at] as number) - ZERO
      if (digit < 0 || digit > 9) return FAILED
      value = value * 10 + digit
    }
    return value
  }

  /** Like the other functions, it returns the position after what it has scanned, or FAILED. */
  #scanMembers(start: number, end: number, isExt: boolean): number {
    const bytes = this.#bytes
    for (let at = start; at < end; at++) {
      const nameEnd = skipText(bytes, at, end)
      if (nameEnd === FAILED || bytes[nameEnd] !== COLON) return FAILED
      const name = this.#nameAt(at + 1, nameEnd - at - 2, isExt)
      at = name < 0 ? skipText(bytes, nameEnd + 1, end) : this.#scanValue(nameEnd + 1, end, name)
      if (at === FAILED || at >= end) return FAILED
      if (bytes[at] === CLOSE) return at + 1
      if (bytes[at] !== COMMA) return FAILED
    }
    return FAILED
  }

  #scanValue(start: number, end: number, name: number): number {
    const bytes = this.#bytes
    if (this.#found & (1 << name)) return FAILED
    this.#found |= 1 << name
    if (name === EXT)
      return bytes[start] === OPEN ? this.#scanMembers(start + 1, end, true) : FAILED
    let at = start
    if (name > EXT) at = skipText(bytes, start, end)
    else while (at < end && bytes[at] !== COMMA && bytes[at] !== CLOSE) at++
    const quotes = name > EXT ? 1 : 0
    this.#places[2 * name] = start + quotes
    this.#places[2 * name + 1] = at - quotes
    if (name > EXT) return at
    const value = this.#number(name)
    return value >= 0 && value <= MAX_INT ? at : FAILED
  }

  #nameAt(start: number, sizeBytes: number, isExt: boolean): number {
    const names = this.#names
    for (let name = isExt ? EXT + 1 : 0; name < (isExt ? names.length : EXT + 1); name++) {
      if (isText(this.#bytes, start, start + sizeBytes, names[name] as string)) return name
    }
    return -1
  }
}
