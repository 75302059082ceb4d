/** Validates an HTTP/2 frame's size, stream id and padding before its payload is used. */
import { FrameFlag, FrameType, Http2Error } from './frames.ts'

/** The client broke the protocol or a limit; its connection ends. */
export class FrameError extends Error {
  override readonly name = 'FrameError'
  readonly code: Http2Error

  constructor(code: Http2Error, message: string) {
    super(message)
    this.code = code
  }
}

const OF_STREAMS: ReadonlySet<number> = new Set<number>([
  FrameType.DATA,
  FrameType.HEADERS,
  FrameType.PRIORITY,
  FrameType.RST_STREAM,
  FrameType.CONTINUATION,
])
const OF_CONNECTIONS: ReadonlySet<number> = new Set<number>([
  FrameType.SETTINGS,
  FrameType.PING,
  FrameType.GOAWAY,
])
const SIZES: ReadonlyMap<number, number> = new Map<number, number>([
  [FrameType.PRIORITY, 5],
  [FrameType.RST_STREAM, 4],
  [FrameType.PING, 8],
  [FrameType.WINDOW_UPDATE, 4],
])
const PRIORITY_BYTES = 5
const STREAM_ID = 2 ** 31 - 1

/**
 * Where the payload lies, without padding and priority.
 * @throws FrameError
 */
export function payloadOf(
  type: number,
  flags: number,
  id: number,
  bytes: Buffer,
  from: number,
  to: number,
): { readonly start: number; readonly end: number } {
  const sizeBytes = to - from
  const isOddSettings =
    type === FrameType.SETTINGS &&
    (sizeBytes % 6 !== 0 || ((flags & FrameFlag.ACK) !== 0 && sizeBytes > 0))
  if (isOddSettings || sizeBytes !== (SIZES.get(type) ?? sizeBytes)) {
    throw new FrameError(
      Http2Error.FRAME_SIZE_ERROR,
      `frame type ${type} has an invalid size of ${sizeBytes} bytes`,
    )
  }
  if (id === 0 ? OF_STREAMS.has(type) : OF_CONNECTIONS.has(type)) {
    throw protocolError(`frame type ${type} is not allowed on stream ${id}`)
  }
  if (type === FrameType.PUSH_PROMISE) throw protocolError('the client sent PUSH_PROMISE')
  let start = from
  let end = to
  const isLong = type === FrameType.DATA || type === FrameType.HEADERS
  if (isLong && (flags & FrameFlag.PADDED) !== 0) {
    if (start === end) throw protocolError('a padded frame has no pad length')
    end -= bytes[start] as number
    start += 1
  }
  const hasPriority = type === FrameType.HEADERS && (flags & FrameFlag.PRIORITY) !== 0
  if (type === FrameType.PRIORITY || hasPriority) {
    if (start + PRIORITY_BYTES > end) throw protocolError('the priority fields are truncated')
    if ((bytes.readUInt32BE(start) & STREAM_ID) === id)
      throw protocolError('a stream depends on itself')
    start += PRIORITY_BYTES
  }
  if (start > end) throw protocolError('the padding exceeds the payload')
  return { start, end }
}

export function protocolError(what: string): FrameError {
  return new FrameError(Http2Error.PROTOCOL_ERROR, what)
}
