/** The server's view of one gRPC call. */

/** The gRPC status codes that a server needs. RocketMQ's own status is inside the response. */
export type GrpcStatus = (typeof GrpcStatus)[keyof typeof GrpcStatus]
export const GrpcStatus = {
  OK: 0,
  RESOURCE_EXHAUSTED: 8,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
} as const

export interface Call {
  /** Differs for each call of a connection. */
  readonly id: number
  /** Such as `/apache.rocketmq.v2.MessagingService/SendMessage`. */
  readonly path: string
  /** Whether the client has gone, or the call has ended. */
  readonly isOver: boolean
  /** Reserved for the call's handler. */
  attachment: unknown
  header(name: string): string | undefined
  /** Sends messages that have their gRPC prefixes. The bytes may be used again at once. */
  write(messages: Uint8Array): void
  /** Responds with the messages in `bytes[start..end)`, and ends the call, which has succeeded. */
  respond(bytes: Buffer, start: number, end: number): void
  /** Ends the call; without a status it has succeeded. */
  end(status?: GrpcStatus, reason?: string): void
}

export interface CallHandler {
  /** The bytes are valid only during the call. */
  onMessage(call: Call, bytes: Buffer, start: number, end: number): void
  /** The response, with its prefix, to a message above the limit; undefined: gRPC's own. */
  onTooLong?(call: Call, reason: string): Buffer | undefined
  /** The client will send nothing more. */
  onLastMessage(call: Call): void
  /** The client cancelled the call, or its connection closed. Not called after `end`. */
  onCancel(call: Call): void
  /** The call had ended here, but the client gave up before it had read the whole response. */
  onDiscarded?(callId: number): void
  /** The client has read all that preceded a PING. */
  onPingAcknowledged?(): void
  /** All calls of one socket read have been delivered. */
  onReadEnd(): void
}

export const MESSAGE_PREFIX_BYTES = 5

/** Puts gRPC's prefix before a message. */
export function prefixed(message: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES + message.length)
  bytes[0] = 0
  bytes.writeUInt32BE(message.length, 1)
  bytes.set(message, MESSAGE_PREFIX_BYTES)
  return bytes
}

const UNITS_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
}

/** How long the client waits for the end of the call, by its header `grpc-timeout`. */
export function timeoutOf(text: string | undefined): number {
  const unitMs = UNITS_MS[text?.at(-1) ?? '']
  const count = Number(text?.slice(0, -1))
  return unitMs === undefined || !(count >= 0) ? Number.POSITIVE_INFINITY : count * unitMs
}
