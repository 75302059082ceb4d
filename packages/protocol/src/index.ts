/**
 * Bytes only: remoting frames, RocketMQ messages, DLedger entries, consume queue and index units.
 */

export * from './admin/blocked-keys.ts'
export type * from './admin/cancellation.ts'
export * from './admin/config-updates.ts'
export * from './admin/dead-letters.ts'
export * from './admin/durations.ts'
export type {
  Expiry,
  MessageAccounting,
  StrandedMessages,
  StrandedReason,
  TopicAccounting,
} from './admin/message-accounting.ts'
export { isExpiringSoon, MAX_LISTED_TOPICS, unconsumedIn } from './admin/message-accounting.ts'
export * from './admin/pending-messages.ts'
export * from './admin/quota-usage.ts'
export type * from './admin/relay-status.ts'
export * from './admin/secret-digest.ts'
export * from './admin/steering.ts'
export * from './admin/stuck-messages.ts'
export type * from './admin/timeline.ts'
export * from './admin/tool-reads.ts'
export * from './bytes.ts'
export * from './crc32.ts'
export * from './digits.ts'
export * from './dledger/entry.ts'
export * from './dledger/entry-chain.ts'
export * from './dledger/entry-scan.ts'
export * from './dledger/index-unit.ts'
export * from './dledger/log-tail.ts'
export * from './dledger/member-list.ts'
export * from './dledger/tombstone.ts'
export * from './light-names.ts'
export * from './message/batch.ts'
export * from './message/compression.ts'
export { type MessageCopy, MessageView } from './message/copy.ts'
export * from './message/decode.ts'
export * from './message/encode.ts'
export * from './message/host.ts'
export * from './message/ids.ts'
export * from './message/inner-batch.ts'
export * from './message/layout.ts'
export * from './message/plain-blank.ts'
export * from './message/plain-scan.ts'
export * from './message/properties.ts'
export type { Properties, ReadonlyProperties } from './message/property-bytes.ts'
export * from './message/rewrite.ts'
export * from './message/sys-flag.ts'
export * from './message/tags.ts'
export * from './names.ts'
export * from './remoting/ack-header.ts'
export * from './remoting/binary-header.ts'
export * from './remoting/bodies.ts'
export * from './remoting/codes.ts'
export * from './remoting/command.ts'
export * from './remoting/command-types.ts'
export * from './remoting/consumer-enums.ts'
export * from './remoting/derived-groups.ts'
export * from './remoting/ext.ts'
export * from './remoting/frame.ts'
export { HeaderScanner } from './remoting/header-scanner.ts'
export * from './remoting/history-attribute.ts'
export * from './remoting/ignored-failures.ts'
export * from './remoting/json.ts'
export { FAILED, isText, skipText } from './remoting/json-bytes.ts'
export * from './remoting/json-fields.ts'
export * from './remoting/json-writer.ts'
export * from './remoting/key-order.ts'
export * from './remoting/known-brokers.ts'
export * from './remoting/replica-origin.ts'
export {
  codesOfKind,
  codesWhere,
  LONG_POLL_CODES,
  notSupportedRemark,
  PULL_CODES,
  type RelayAction,
  type RequestKind,
  relayActionOf,
  SEND_CODES,
  SUPPORTED_REQUESTS,
  UNANSWERED_REQUESTS,
} from './remoting/request-table.ts'
export * from './remoting/response.ts'
export * from './remoting/retry-backoff.ts'
export { routeBody } from './remoting/route-body.ts'
export * from './remoting/signature.ts'
export * from './remoting/sqs-queues.ts'
export * from './status/awaited-replicas.ts'
export * from './status/broker-status.ts'
export type * from './status/codecs.ts'
export * from './status/fields.ts'
export * from './store/consume-queue-unit.ts'
export * from './store/file-name.ts'
export * from './store/key-index.ts'
