/**
 * The objects of a backup (docs/reference/files.md), below `<group id>/`. Invariant: a key
 * determines its content, so it does not matter which leader writes it, how often, or how late.
 */
import { crc32 } from '@ringledger/protocol'

export const GROUP_DIRECTORY: RegExp = /^[0-9a-f]{16}\/$/
export const LOG_DIRECTORY = 'log/'
export const START_DIRECTORY = 'start/'
const FORMAT = 1
const DIGITS = 16
const LOG_NAME = /^\d{16}-(\d{16})-(\d{16})-(\d{16})-([0-9a-f]{8})$/
const START_NAME = /^(\d{16})-(\d{16})-(\d{16})-([0-9a-f]{8})$/

/** The bytes [from, to) of the log: whole committed entries, and the padding between them. */
export interface LogObject {
  readonly from: number
  readonly to: number
  /** The store time of its last entry. */
  readonly storedMs: number
  readonly crc: number
}

/** The log from `position` up to `completeAt` or any later entry is a complete store. */
export interface Start {
  readonly position: number
  readonly completeAt: number
  /** The leader's wall time, at which everything below `completeAt` was committed. */
  readonly atMs: number
  readonly crc: number
}

/** The content of a start. */
export interface BackupSource {
  readonly clusterName: string
  readonly brokerName: string
  readonly segmentBytes: number
}

function nameOf(numbers: readonly number[], crc: number): string {
  const fields = numbers.map((value) => String(value).padStart(DIGITS, '0'))
  return `${fields.join('-')}-${crc.toString(16).padStart(8, '0')}`
}

/** The first field sorts the newest object first: a new leader needs only one page to continue. */
export function logKey({ from, to, storedMs, crc }: LogObject): string {
  return LOG_DIRECTORY + nameOf([Number.MAX_SAFE_INTEGER - to, from, to, storedMs], crc)
}

export function startKey({ position, completeAt, atMs, crc }: Start): string {
  return START_DIRECTORY + nameOf([position, completeAt, atMs], crc)
}

/** Leaves out unknown names, which are therefore neither used nor deleted. */
export function logObjectsOf(names: readonly string[]): LogObject[] {
  return names.flatMap((name) => {
    const [, from, to, storedMs, crc = ''] = LOG_NAME.exec(name) ?? []
    const object = {
      from: Number(from),
      to: Number(to),
      storedMs: Number(storedMs),
      crc: Number.parseInt(crc, 16),
    }
    return object.from < object.to && logKey(object) === LOG_DIRECTORY + name ? [object] : []
  })
}

export function startsOf(names: readonly string[]): Start[] {
  return names.flatMap((name) => {
    const [, position, completeAt, atMs, crc] = START_NAME.exec(name) ?? []
    if (crc === undefined) return []
    const place = { position: Number(position), completeAt: Number(completeAt) }
    return [{ ...place, atMs: Number(atMs), crc: Number.parseInt(crc, 16) }]
  })
}

export function crcOf(bytes: Buffer): number {
  return crc32(bytes, 0, bytes.length)
}

export function encodeSource({ clusterName, brokerName, segmentBytes }: BackupSource): Buffer {
  return Buffer.from(JSON.stringify({ format: FORMAT, clusterName, brokerName, segmentBytes }))
}

/** For bytes that match their checksum. Undefined: a later release has written them. */
export function decodeSource(bytes: Buffer): BackupSource | undefined {
  const { format, ...source } = JSON.parse(bytes.toString()) as BackupSource & { format: number }
  return format === FORMAT ? source : undefined
}
