/**
 * The two kinds of message ids. An offset id holds the broker's address and the physical offset of
 * the message. A unique id is made by the client, or by the broker when the client sent none.
 */
import type { Random } from '@ringledger/base'
import { LedgerError } from '@ringledger/base'
import { copyBytes, readInt64, writeInt64 } from '../bytes.ts'
import { HOST_V4_BYTES, HOST_V6_BYTES, hostAddress, hostPort } from './host.ts'

const MAX_UINT16 = 0xffff
const HEX_DIGITS = Buffer.from('0123456789ABCDEF')
/** Length of a unique id made from an IPv4 address. */
export const UNIQUE_ID_BYTES = 32

export interface OffsetMessageId {
  address: string
  port: number
  physicalOffset: number
}

/** Offset id from the 4 or 16 address bytes of the broker, its port and the physical offset. */
export function offsetMessageId(
  addressBytes: Uint8Array,
  port: number,
  physicalOffset: number,
): string {
  const id = Buffer.alloc(addressBytes.length + 12)
  id.set(addressBytes)
  id.writeInt32BE(port, addressBytes.length)
  writeInt64(id, addressBytes.length + 4, physicalOffset)
  return id.toString('hex').toUpperCase()
}

/** Reused, because a new buffer costs several times as much as the digits. */
const ID_SPACE = Buffer.alloc(HOST_V6_BYTES + 8)

/** Offset id from the store host of a message, which holds address and port. */
export function offsetMessageIdOfHost(storeHost: Buffer, physicalOffset: number): string {
  ID_SPACE.set(storeHost)
  writeInt64(ID_SPACE, storeHost.length, physicalOffset)
  return ID_SPACE.toString('hex', 0, storeHost.length + 8).toUpperCase()
}

/** Throws `BAD_REQUEST` when `text` is not an offset id. */
export function parseOffsetMessageId(text: string): OffsetMessageId {
  if (!/^(?:[0-9a-f]{32}|[0-9a-f]{56})$/i.test(text)) {
    throw new LedgerError('BAD_REQUEST', `'${text}' is not an offset message id`)
  }
  const id = Buffer.from(text, 'hex')
  const host = id.subarray(0, id.length === 16 ? HOST_V4_BYTES : HOST_V6_BYTES)
  const physicalOffset = readInt64(id, host.length)
  if (physicalOffset < 0 || !Number.isSafeInteger(physicalOffset)) {
    throw new LedgerError('BAD_REQUEST', `'${text}' names an impossible offset`)
  }
  return { address: hostAddress(host), port: hostPort(host), physicalOffset }
}

/**
 * Makes unique ids in the format of RocketMQ's Java client, as 32 upper-case hex digits: 4 bytes
 * address, 2 process id, 4 random (a class loader's hash in Java), 4 milliseconds since the start
 * of the month, 2 counter.
 */
export class UniqueIds {
  readonly #prefix: Buffer
  readonly #text: Buffer = Buffer.alloc(UNIQUE_ID_BYTES)
  #monthStartMs = 0
  #nextMonthMs = 0
  #counter = 0

  constructor(addressBytes: Uint8Array, processId: number, random: Random = Math.random) {
    const fixed = Buffer.alloc(10)
    fixed.set(addressBytes.subarray(0, 4))
    fixed.writeUInt16BE(processId & MAX_UINT16, 4)
    fixed.writeUInt32BE(Math.floor(random() * 2 ** 32), 6)
    this.#prefix = Buffer.from(fixed.toString('hex').toUpperCase())
  }

  next(nowMs: number): string {
    this.write(this.#text, 0, nowMs)
    return this.#text.toString('latin1')
  }

  /** Writes the next id as `UNIQUE_ID_BYTES` characters without making a string. */
  write(target: Buffer, offset: number, nowMs: number): void {
    if (nowMs >= this.#nextMonthMs || nowMs < this.#monthStartMs) this.#enterMonth(nowMs)
    copyBytes(this.#prefix, 0, this.#prefix.length, target, offset)
    const timeAt = offset + this.#prefix.length
    writeHexDigits(target, timeAt, (nowMs - this.#monthStartMs) >>> 0, 8)
    writeHexDigits(target, timeAt + 8, this.#counter, 4)
    this.#counter = (this.#counter + 1) & MAX_UINT16
  }

  #enterMonth(nowMs: number): void {
    const now = new Date(nowMs)
    this.#monthStartMs = Date.UTC(now.getUTCFullYear(), now.getUTCMonth(), 1)
    this.#nextMonthMs = Date.UTC(now.getUTCFullYear(), now.getUTCMonth() + 1, 1)
  }
}

function writeHexDigits(target: Buffer, offset: number, value: number, digits: number): void {
  let rest = value
  for (let at = offset + digits - 1; at >= offset; at--) {
    target[at] = HEX_DIGITS[rest & 15] as number
    rest >>>= 4
  }
}
