/**
 * Frames with named fields, declared once for the writer and the reader of a ring. For infrequent
 * frames: each is written from an object and read into a new one. Frames that are sent for every
 * message write their bytes themselves.
 *
 * In the ring the numbers and the lengths of texts come first, in the order of the declaration,
 * then the texts. Nothing of it is ever stored, so both ends have the same declaration.
 */
import type { SpscRing } from './spsc-ring.ts'

const SIZES = { f64: 8, i32: 4, flag: 4, text: 4, bytes: 4 } as const

/**
 * `type` is what the ring's `drain` passes. All others are fields: numbers, booleans (`flag`),
 * texts and buffers (`bytes`).
 */
export interface FrameShape {
  readonly type: number
  readonly [field: string]: number | keyof typeof SIZES
}

export type FrameValues<Shape extends FrameShape> = {
  readonly [Field in Exclude<keyof Shape, 'type'>]: Shape[Field] extends 'text'
    ? string
    : Shape[Field] extends 'bytes'
      ? Buffer
      : Shape[Field] extends 'flag'
        ? boolean
        : number
}

type Value = number | boolean | string | Buffer

/** Adds a frame to the ring's batch; `publish` sends it. False when there is no space. */
export function writeFrame<Shape extends FrameShape>(
  ring: SpscRing,
  shape: Shape,
  values: FrameValues<Shape>,
): boolean {
  const given = values as Readonly<Record<string, Value>>
  const headBytes = headBytesOf(shape)
  let sizeBytes = headBytes
  for (const name in shape) {
    if (isLong(shape[name])) sizeBytes += Buffer.byteLength(given[name] as string | Buffer)
  }
  let at = ring.claim(sizeBytes, shape.type)
  if (at < 0) return false
  let longAt = at + headBytes
  for (const name in shape) {
    const kind = shape[name]
    if (typeof kind !== 'string') continue
    const value = given[name]
    if (kind === 'f64') ring.view.setFloat64(at, value as number, true)
    else if (!isLong(kind)) ring.view.setInt32(at, Number(value), true)
    else {
      const longBytes =
        typeof value === 'string'
          ? ring.bytes.write(value, longAt)
          : (value as Buffer).copy(ring.bytes, longAt)
      ring.view.setInt32(at, longBytes, true)
      longAt += longBytes
    }
    at += SIZES[kind]
  }
  ring.commit()
  return true
}

/** Reads the frame that the ring's `drain` has found at `offset`. */
export function readFrame<Shape extends FrameShape>(
  ring: SpscRing,
  shape: Shape,
  offset: number,
): FrameValues<Shape> {
  const values: Record<string, Value> = {}
  let at = offset
  let longAt = offset + headBytesOf(shape)
  for (const name in shape) {
    const kind = shape[name]
    if (typeof kind !== 'string') continue
    if (kind === 'f64') values[name] = ring.view.getFloat64(at, true)
    else {
      const number = ring.view.getInt32(at, true)
      if (isLong(kind)) {
        const long = ring.bytes.subarray(longAt, longAt + number)
        values[name] = kind === 'text' ? long.toString() : Buffer.from(long)
        longAt += number
      } else values[name] = kind === 'flag' ? number !== 0 : number
    }
    at += SIZES[kind]
  }
  return values as FrameValues<Shape>
}

/** Whether a field has only its length among the numbers. */
function isLong(kind: unknown): boolean {
  return kind === 'text' || kind === 'bytes'
}

function headBytesOf(shape: FrameShape): number {
  let headBytes = 0
  for (const name in shape) {
    const kind = shape[name]
    if (typeof kind === 'string') headBytes += SIZES[kind]
  }
  return headBytes
}
