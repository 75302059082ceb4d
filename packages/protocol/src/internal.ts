/** For RingLedger's own packages. This entry point is not published. */
export * from './remoting/history-attribute.ts'
export * from './remoting/key-order.ts'
export type {
  Expiry,
  MessageAccounting,
  StrandedMessages,
  StrandedReason,
  TopicAccounting,
} from './remoting/message-accounting.ts'
export { isExpiringSoon } from './remoting/message-accounting.ts'
