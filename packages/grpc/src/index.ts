export {
  type Call,
  type CallHandler,
  GrpcStatus,
  MESSAGE_PREFIX_BYTES,
  prefixed,
  timeoutOf,
} from './call.ts'
export {
  type ConnectionLimits,
  Http2Connection,
  type Http2ConnectionDependencies,
} from './http2/connection.ts'
export { type ByteSink, FIRST_WINDOW_BYTES, PREFACE } from './http2/frames.ts'
export type { MessageMemory, PartialMessage, Reservation } from './http2/message-reader.ts'
export { Codec, type Decoded, type Draft, type Schema } from './protobuf/codec.ts'
export { Fields } from './protobuf/fields.ts'
export { MessageWriter } from './protobuf/message-writer.ts'
export { readName } from './protobuf/names.ts'
export * from './rocketmq/schema.ts'
export * from './rocketmq/status.ts'
