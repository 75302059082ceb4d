/**
 * The header layout of frames between replicas. All numbers are little-endian:
 *
 *   0  'RLP1'            4  u8 type    5  u8 flags   6  u16 number of spans
 *   8  u32 body bytes   12  u32 payload bytes
 *   16 i32 term         20 i32 prevTerm | conflictTerm
 *   24 f64 prevPosition | matchPosition
 *   32 f64 endPosition  40 f64 lastIndex   48 f64 commitPosition   56 f64 round
 *   64 body: spans of 24 bytes (f64 term, firstPosition, firstIndex), or MessagePack
 *      payload: log bytes
 *
 * Where there are two names, the second one is used in the reply to an Append.
 */
import { NEED_MORE, NOT_A_FRAME } from './frame-reader.ts'

export const PEER_HEADER_BYTES = 64
export const SPAN_BYTES = 24
export const MAX_PEER_FRAME_BYTES: number = 32 * 1024 * 1024
/** The longest body that is accepted before the peer has identified itself. */
export const MAX_HELLO_BYTES = 4096
/** 'RLP1' as a little-endian number. */
export const PEER_MAGIC = 0x31_50_4c_52
export const PEER_MAGIC_FIRST_BYTE = 0x52

export const PeerFrameType = { hello: 1, append: 2, appendReply: 3, packed: 4, ping: 5 } as const

export const AT_TYPE = 4
export const AT_FLAGS = 5
export const AT_SPANS = 6
export const AT_BODY_BYTES = 8
export const AT_PAYLOAD_BYTES = 12
export const AT_TERM = 16
export const AT_OTHER_TERM = 20
export const AT_PREV_POSITION = 24
export const AT_END_POSITION = 32
export const AT_LAST_INDEX = 40
export const AT_COMMIT_POSITION = 48
export const AT_ROUND = 56

/** The size of the frame at `start`. */
export function peerFrameLength(buffer: Buffer, start: number, end: number): number {
  if (end === start) return NEED_MORE
  if (buffer[start] !== PEER_MAGIC_FIRST_BYTE) return NOT_A_FRAME
  if (end - start < PEER_HEADER_BYTES) return NEED_MORE
  if (buffer.readUInt32LE(start) !== PEER_MAGIC) return NOT_A_FRAME
  const bytes =
    PEER_HEADER_BYTES +
    buffer.readUInt32LE(start + AT_BODY_BYTES) +
    buffer.readUInt32LE(start + AT_PAYLOAD_BYTES)
  return bytes > MAX_PEER_FRAME_BYTES ? NOT_A_FRAME : bytes
}

/**
 * Like {@link peerFrameLength}, for a peer that has not identified itself yet. Only a short HELLO
 * is accepted.
 */
export function helloFrameLength(buffer: Buffer, start: number, end: number): number {
  const bytes = peerFrameLength(buffer, start, end)
  if (bytes > 0) {
    const isHello = buffer[start + AT_TYPE] === PeerFrameType.hello
    if (!isHello || bytes > PEER_HEADER_BYTES + MAX_HELLO_BYTES) return NOT_A_FRAME
  }
  return bytes
}

/** The start of a complete frame's payload, which extends to the end of the frame. */
export function peerPayloadStart(buffer: Buffer, start: number): number {
  return start + PEER_HEADER_BYTES + buffer.readUInt32LE(start + AT_BODY_BYTES)
}

/** Writes a header that contains only the type and the sizes. */
export function writePeerHeader(
  target: Buffer,
  offset: number,
  type: number,
  bodyBytes: number,
  payloadBytes: number,
): void {
  target.fill(0, offset, offset + PEER_HEADER_BYTES)
  target.writeUInt32LE(PEER_MAGIC, offset)
  target[offset + AT_TYPE] = type
  target.writeUInt32LE(bodyBytes, offset + AT_BODY_BYTES)
  target.writeUInt32LE(payloadBytes, offset + AT_PAYLOAD_BYTES)
}
