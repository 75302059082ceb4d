/** Recognizes sends by the first bytes of their header, without parsing it. */

import { remotingFrameLength } from '@ringledger/network'
import { FRAME_HEADER_AT, SEND_CODES, SerializeType } from '@ringledger/protocol'

/** The table begins with the oldest and rarest. */
const CODES: readonly number[] = [...SEND_CODES].reverse()
/** How the headers of sends begin in JSON. */
const STARTS: readonly Buffer[] = CODES.map((code) => Buffer.from(`{"code":${code},`))
/** The first byte of a header's length is its form. */
const FORM_AT = 4

/** Whether the frame at `start` looks like a send. */
export function isLikelySend(buffer: Buffer, start: number, end: number): boolean {
  const at = start + FRAME_HEADER_AT
  if (buffer[start + FORM_AT] === SerializeType.ROCKETMQ) {
    return at + 2 <= end && CODES.includes(buffer.readUInt16BE(at))
  }
  return STARTS.some(
    (text) =>
      at + text.length <= end && buffer.compare(text, 0, text.length, at, at + text.length) === 0,
  )
}

/** Where the whole frames end that are sends and follow one another from `start` on. */
export function likelySendsEnd(buffer: Buffer, start: number, end: number): number {
  let at = start
  while (isLikelySend(buffer, at, end)) {
    const frameBytes = remotingFrameLength(buffer, at, end)
    if (frameBytes <= 0 || at + frameBytes > end) break
    at += frameBytes
  }
  return at
}
