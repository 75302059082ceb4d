/** `ringledger/messaging`: sends and consumes messages, on RingLedger and on Apache RocketMQ 5. */
export * from './api.ts'
export { connect } from './client.ts'
export { RetryAfter, Unrecoverable } from './outcomes.ts'
