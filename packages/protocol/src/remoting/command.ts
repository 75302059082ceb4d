/**
 * Decodes remoting commands with JSON and binary headers, and encodes them with JSON headers.
 * Reading is lenient: values of ext fields that are not strings are converted, and unknown members
 * are ignored.
 */
import { LedgerError } from '@ringledger/base'
import { decodeBinaryHeader } from './binary-header.ts'
import { LANGUAGES, type Language, OWN_VERSION } from './codes.ts'
import type { CommandInit, RemotingCommand } from './command-types.ts'
import { FRAME_HEADER_AT, frameHeaderBytes, MAX_FRAME_BYTES, SerializeType } from './frame.ts'
import { asJsonObject, parseLenientJson } from './json.ts'
import { stringifyJson } from './json-writer.ts'

export const RESPONSE_FLAG = 1
export const ONEWAY_FLAG = 2
/**
 * RingLedger's own: a relay repeats this pull after a failover, so the offset that it commits may
 * be older than the stored one. Unlike the fields, the flag is not signed.
 */
export const REPEATED_FLAG = 2048

/**
 * A header is parsed before its signature is checked. The longest that a client needs has an SQL92
 * filter of 128 KiB, or 32 KiB of properties. The limit also holds for encoding, so that a
 * forwarded request cannot close a connection that clients share.
 */
const MAX_HEADER_BYTES = 1024 * 1024
const EMPTY = Buffer.alloc(0)

function corrupt(reason: string): never {
  throw new LedgerError('CORRUPT', `remoting header: ${reason}`)
}

/** An int32 member, given as a number or decimal text; `missing` if it is absent. */
function headerInteger(value: unknown, name: string, missing: number): number {
  if (value === undefined || value === null) return missing
  const number = typeof value === 'string' && /^-?\d{1,10}$/.test(value) ? Number(value) : value
  if (typeof number !== 'number' || (number | 0) !== number) corrupt(`${name} is not an int`)
  return number
}

function languageOf(value: unknown): Language {
  if (value === undefined) return 'JAVA'
  if (typeof value === 'number') return LANGUAGES[value] ?? 'OTHER'
  return LANGUAGES.find((language) => language === value) ?? 'OTHER'
}

/** As nearly all clients send their fields, so that they need no copy. */
function hasOnlyTexts(fields: object): fields is Record<string, string> {
  for (const name in fields) {
    if (typeof fields[name as keyof object] !== 'string' || name === '__proto__') return false
  }
  return true
}

function extOf(value: unknown): Record<string, string> {
  if (value === undefined || value === null) return {}
  if (typeof value !== 'object' || Array.isArray(value)) corrupt('extFields is not an object')
  if (hasOnlyTexts(value)) return value
  const ext: Record<string, string> = {}
  for (const [name, item] of Object.entries(value)) {
    // Assigning to this name would set the prototype. No client uses it.
    if (item === null || name === '__proto__') continue
    ext[name] = typeof item === 'object' ? stringifyJson(item) : String(item)
  }
  return ext
}

function decodeJsonHeader(text: string, body: Buffer): RemotingCommand {
  const header = asJsonObject(parseLenientJson(text), 'the header')
  const command: RemotingCommand = {
    code: headerInteger(header.code, 'code', 0),
    language: languageOf(header.language),
    version: headerInteger(header.version, 'version', 0),
    opaque: headerInteger(header.opaque, 'opaque', 0),
    flag: headerInteger(header.flag, 'flag', 0),
    ext: extOf(header.extFields),
    body,
    serializeType: SerializeType.JSON,
  }
  if (typeof header.remark === 'string') command.remark = header.remark
  return command
}

/** Malformed JSON means a corrupt frame here, not a bad request. */
function decodeJsonFrame(frame: Buffer, headerEnd: number, body: Buffer): RemotingCommand {
  try {
    return decodeJsonHeader(frame.toString('utf8', FRAME_HEADER_AT, headerEnd), body)
  } catch (error) {
    const isRejectedText = error instanceof LedgerError && error.code === 'BAD_REQUEST'
    if (isRejectedText) return corrupt(error.message)
    throw error
  }
}

/**
 * Decodes a whole frame, including its length field. Throws `CORRUPT` when lengths or header are
 * malformed; the connection cannot be used any more then.
 */
export function decodeCommand(frame: Buffer): RemotingCommand {
  if (frame.length < FRAME_HEADER_AT) corrupt('the frame is too short')
  const lengthBytes = frame.readUInt32BE(0)
  if (lengthBytes > MAX_FRAME_BYTES || lengthBytes + 4 !== frame.length) {
    corrupt(`the frame has ${frame.length} bytes, but its length field implies ${lengthBytes + 4}`)
  }
  const headerEnd = FRAME_HEADER_AT + frameHeaderBytes(frame, 0)
  if (headerEnd > frame.length) corrupt('it is longer than the frame')
  if (headerEnd - FRAME_HEADER_AT > MAX_HEADER_BYTES) {
    corrupt(`it has ${headerEnd - FRAME_HEADER_AT} bytes, and the limit is ${MAX_HEADER_BYTES}`)
  }
  const type = frame[4]
  const body = frame.subarray(headerEnd)
  if (type === SerializeType.JSON) return decodeJsonFrame(frame, headerEnd, body)
  if (type !== SerializeType.ROCKETMQ) return corrupt(`unknown type ${type}`)
  return { ...decodeBinaryHeader(frame, FRAME_HEADER_AT, headerEnd), body }
}

function headerText(command: CommandInit): string {
  const ext = command.ext === undefined ? '' : extText(command.ext)
  const remark = command.remark === undefined ? '' : `,"remark":${JSON.stringify(command.remark)}`
  // Responses say JAVA: an old client cannot decode the name of a language that it does not know.
  return `{"code":${command.code}${ext},"flag":${command.flag ?? 0},"language":"${
    command.language ?? 'JAVA'
  }","opaque":${command.opaque}${remark},"serializeTypeCurrentRPC":"JSON","version":${
    command.version ?? OWN_VERSION
  }}`
}

/** One call of `JSON.stringify` takes half the time of one for each name and value. */
function extText(ext: NonNullable<CommandInit['ext']>): string {
  const texts = { ...ext }
  for (const name in texts) if (texts[name] !== undefined) texts[name] = String(texts[name])
  const text = JSON.stringify(texts)
  return text === '{}' ? '' : `,"extFields":${text}`
}

/** Encodes a whole frame with a JSON header. Throws `TOO_LARGE` for a header above 1 MiB. */
export function encodeCommand(command: CommandInit): Buffer {
  const header = Buffer.from(headerText(command))
  const body = command.body ?? EMPTY
  // No assertion: JSON's escapes can make the fields of a client six times as long.
  if (header.length > MAX_HEADER_BYTES) {
    throw new LedgerError('TOO_LARGE', `a remoting header of ${header.length} bytes is too long`)
  }
  const frame = Buffer.allocUnsafe(FRAME_HEADER_AT + header.length + body.length)
  frame.writeUInt32BE(4 + header.length + body.length, 0)
  frame.writeUInt32BE(header.length, 4)
  frame.set(header, FRAME_HEADER_AT)
  frame.set(body, FRAME_HEADER_AT + header.length)
  return frame
}

export function isResponse(command: { flag: number }): boolean {
  return (command.flag & RESPONSE_FLAG) !== 0
}

export function isOneway(command: { flag: number }): boolean {
  return (command.flag & ONEWAY_FLAG) !== 0
}
