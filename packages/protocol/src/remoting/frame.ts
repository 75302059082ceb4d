/**
 * Remoting frames: int32 length of the rest, one byte header type, 24-bit header length, header,
 * body.
 */

/** The largest valid value of the length field. */
export const MAX_FRAME_BYTES = 16_777_216
export const FRAME_HEADER_AT = 8

/** Header types. */
export const SerializeType = { JSON: 0, ROCKETMQ: 1 } as const

/** Header length of a complete frame. The header starts at `frameStart + FRAME_HEADER_AT`. */
export function frameHeaderBytes(bytes: Uint8Array, frameStart: number): number {
  const high = bytes[frameStart + 5] as number
  const middle = bytes[frameStart + 6] as number
  return (high << 16) | (middle << 8) | (bytes[frameStart + 7] as number)
}
