/**
 * Encodes high-volume responses directly from constants and digits, because creating strings would
 * be too slow. Each is a complete frame with a JSON header and no body.
 */
import { copyBytes } from '../bytes.ts'
import { decimalDigits, writeDecimal } from '../digits.ts'
import { OWN_VERSION } from './codes.ts'
import { FRAME_HEADER_AT } from './frame.ts'

const QUOTE = 0x22
const BACKSLASH = 0x5c

const CODE = Buffer.from('{"code":')
const OPAQUE = Buffer.from(',"flag":1,"language":"JAVA","opaque":')
const SUCCESS_OPAQUE = Buffer.concat([CODE, Buffer.from('0'), OPAQUE])
const REMARK = Buffer.from(',"remark":"')
const REMARK_END = Buffer.from('"')
const END = Buffer.from(`,"serializeTypeCurrentRPC":"JSON","version":${OWN_VERSION}}`)
const HEX_DIGITS = Buffer.from('0123456789abcdef')

const MAX_ESCAPED_BYTES = 6

/** How the header of every response to a send ends. Built once, from the configuration. */
export interface SendExtConstants {
  /** Used after other ext fields. Starts with the closing quote of the field before it. */
  readonly last: Buffer
  /** Used when there are no other ext fields. */
  readonly alone: Buffer
}

export function sendExtConstants(regionId: string, traceOn: boolean): SendExtConstants {
  const fields = `"MSG_REGION":${JSON.stringify(regionId)},"TRACE_ON":"${traceOn}"}`
  return {
    last: Buffer.concat([Buffer.from(`",${fields}`), END]),
    alone: Buffer.concat([Buffer.from(`,"extFields":{${fields}`), END]),
  }
}

function append(target: Buffer, offset: number, constant: Buffer): number {
  copyBytes(constant, 0, constant.length, target, offset)
  return offset + constant.length
}

function appendOpening(target: Buffer, offset: number, code: number, opaque: number): number {
  let at: number
  if (code === 0) {
    at = append(target, offset, SUCCESS_OPAQUE)
  } else {
    at = append(target, offset, CODE)
    at += writeDecimal(target, at, code)
    at = append(target, at, OPAQUE)
  }
  return at + writeDecimal(target, at, opaque)
}

/**
 * Writes bytes as the inside of a JSON string, with escapes where needed; returns the size written.
 */
export function writeJsonText(
  target: Buffer,
  offset: number,
  bytes: Buffer,
  start: number,
  end: number,
): number {
  let at = offset
  for (let from = start; from < end; from++) {
    const byte = bytes[from] as number
    if (byte === QUOTE || byte === BACKSLASH) {
      target[at++] = BACKSLASH
      target[at++] = byte
    } else if (byte >= 0x20) {
      target[at++] = byte
    } else {
      target[at++] = BACKSLASH
      target[at++] = 0x75
      target[at++] = 0x30
      target[at++] = 0x30
      target[at++] = 0x30 + (byte >>> 4)
      target[at++] = HEX_DIGITS[byte & 15] as number
    }
  }
  return at - offset
}

/** Sets both length fields of a frame without a body; returns the size of the frame. */
function finishFrame(target: Buffer, offset: number, end: number): number {
  target.writeUInt32BE(end - offset - 4, offset)
  target.writeUInt32BE(end - offset - FRAME_HEADER_AT, offset + 4)
  return end - offset
}

/** Upper bound of the size that `writeErrorResponse` returns. */
export function errorResponseMaxBytes(remarkBytes: number, ext?: SendExtConstants): number {
  return 160 + remarkBytes * MAX_ESCAPED_BYTES + (ext?.alone.length ?? END.length)
}

/** The exact size of what `writeSuccessResponse` writes. */
export function successResponseBytes(opaque: number): number {
  return FRAME_HEADER_AT + SUCCESS_OPAQUE.length + decimalDigits(opaque) + END.length
}

/** Writes a response that says nothing but success; returns its size. `opaque` is not negative. */
export function writeSuccessResponse(target: Buffer, offset: number, opaque: number): number {
  return finishFrame(
    target,
    offset,
    append(target, appendOpening(target, offset + FRAME_HEADER_AT, 0, opaque), END),
  )
}

/**
 * Writes a response without a body; returns its size. `remark` is UTF-8 text, and omitted if empty.
 * `ext` adds the fields that responses to sends carry even when the send failed.
 */
export function writeErrorResponse(
  target: Buffer,
  offset: number,
  opaque: number,
  code: number,
  remark: Buffer,
  ext?: SendExtConstants,
): number {
  let at = appendOpening(target, offset + FRAME_HEADER_AT, code, opaque)
  if (remark.length > 0) {
    at = append(target, at, REMARK)
    at += writeJsonText(target, at, remark, 0, remark.length)
    at = append(target, at, REMARK_END)
  }
  return finishFrame(target, offset, append(target, at, ext?.alone ?? END))
}
