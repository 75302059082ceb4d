/**
 * The protobuf messages of `apache.rocketmq.v2.MessagingService` (rocketmq-apis), with the fields
 * that the broker uses. Field numbers are defined only here.
 */
import { Codec, type Decoded, type Draft } from '../protobuf/codec.ts'

export const SCHEMA = {
  Status: { code: [1, 'int'], text: [2, 'string'] },
  /** Every response begins like this. */
  Response: { status: [1, 'Status'] },
  Resource: { namespace: [1, 'string', 'optional'], name: [2, 'name'] },
  Address: { host: [1, 'string'], port: [2, 'int'] },
  Endpoints: { scheme: [1, 'int'], addresses: [2, 'Address', 'repeated'] },
  Broker: { name: [1, 'string'], id: [2, 'int'], endpoints: [3, 'Endpoints', 'optional'] },
  MessageQueue: {
    topic: [1, 'Resource'],
    id: [2, 'int'],
    permission: [3, 'int'],
    broker: [4, 'Broker'],
    acceptMessageTypes: [5, 'int', 'repeated'],
  },
  FilterExpression: { type: [1, 'int'], expression: [2, 'string'] },
  Digest: { type: [1, 'int'], checksum: [2, 'string'] },
  DeadLetterQueue: { topic: [1, 'string'], messageId: [2, 'string'] },
  Property: { name: [1, 'string'], value: [2, 'string'] },
  SystemProperties: {
    tag: [1, 'string'],
    keys: [2, 'string', 'repeated'],
    messageId: [3, 'string'],
    bodyDigest: [4, 'Digest', 'optional'],
    bodyEncoding: [5, 'int'],
    messageType: [6, 'int'],
    bornTimestamp: [7, 'time'],
    bornHost: [8, 'string'],
    storeTimestamp: [9, 'time', 'optional'],
    storeHost: [10, 'string'],
    deliveryTimestamp: [11, 'time', 'optional'],
    receiptHandle: [12, 'string'],
    queueId: [13, 'int'],
    queueOffset: [14, 'int'],
    invisibleDuration: [15, 'time', 'optional'],
    deliveryAttempt: [16, 'int'],
    messageGroup: [17, 'string'],
    traceContext: [18, 'string'],
    orphanedTransactionRecoveryDuration: [19, 'time', 'optional'],
    deadLetterQueue: [20, 'DeadLetterQueue', 'optional'],
    liteTopic: [21, 'string'],
    priority: [22, 'int', 'optional'],
    /** Fields from 1001 on are RingLedger's, for SQS queues. */
    deduplicationId: [1001, 'string'],
    firstDeliveryTimestamp: [1002, 'time', 'optional'],
  },
  Message: {
    topic: [1, 'Resource'],
    userProperties: [2, 'Property', 'repeated'],
    systemProperties: [3, 'SystemProperties'],
    body: [4, 'bytes'],
  },

  QueryRouteRequest: { topic: [1, 'Resource'], endpoints: [2, 'Endpoints'] },
  QueryRouteResponse: { status: [1, 'Status'], messageQueues: [2, 'MessageQueue', 'repeated'] },
  HeartbeatRequest: { clientType: [2, 'int'] },
  QueryAssignmentRequest: {
    topic: [1, 'Resource'],
    group: [2, 'Resource'],
    endpoints: [3, 'Endpoints'],
  },
  Assignment: { messageQueue: [1, 'MessageQueue'] },
  QueryAssignmentResponse: { status: [1, 'Status'], assignments: [2, 'Assignment', 'repeated'] },

  SendMessageRequest: { messages: [1, 'Message', 'repeated'] },
  SendResultEntry: {
    status: [1, 'Status'],
    messageId: [2, 'string'],
    transactionId: [3, 'string'],
    offset: [4, 'int'],
    recallHandle: [5, 'string'],
  },
  SendMessageResponse: { status: [1, 'Status'], entries: [2, 'SendResultEntry', 'repeated'] },
  RecallMessageRequest: { topic: [1, 'Resource'], recallHandle: [2, 'string'] },
  RecallMessageResponse: { status: [1, 'Status'], messageId: [2, 'string'] },
  EndTransactionRequest: {
    topic: [1, 'Resource'],
    messageId: [2, 'string'],
    transactionId: [3, 'string'],
    resolution: [4, 'int'],
    source: [5, 'int'],
  },

  ReceiveMessageRequest: {
    group: [1, 'Resource'],
    messageQueue: [2, 'MessageQueue'],
    filterExpression: [3, 'FilterExpression'],
    batchSize: [4, 'int'],
    invisibleDuration: [5, 'time'],
    autoRenew: [6, 'bool'],
    longPollingTimeout: [7, 'time', 'optional'],
    attemptId: [8, 'string'],
    /** Fails unless the consumer group is an SQS queue of the topic, and never creates it. */
    requiresQueue: [1001, 'bool'],
  },
  ReceiveMessageResponse: {
    status: [1, 'Status', 'optional'],
    message: [2, 'Message', 'optional'],
    deliveryTimestamp: [3, 'time', 'optional'],
  },
  AckMessageEntry: {
    messageId: [1, 'string'],
    receiptHandle: [2, 'string'],
    liteTopic: [3, 'string'],
  },
  AckMessageRequest: {
    group: [1, 'Resource'],
    topic: [2, 'Resource'],
    entries: [3, 'AckMessageEntry', 'repeated'],
  },
  AckMessageResultEntry: {
    messageId: [1, 'string'],
    receiptHandle: [2, 'string'],
    status: [3, 'Status'],
  },
  AckMessageResponse: { status: [1, 'Status'], entries: [2, 'AckMessageResultEntry', 'repeated'] },
  ChangeInvisibleDurationRequest: {
    group: [1, 'Resource'],
    topic: [2, 'Resource'],
    receiptHandle: [3, 'string'],
    invisibleDuration: [4, 'time'],
    messageId: [5, 'string'],
    liteTopic: [6, 'string'],
    suspend: [7, 'bool'],
  },
  ChangeInvisibleDurationResponse: { status: [1, 'Status'], receiptHandle: [2, 'string'] },
  ForwardMessageToDeadLetterQueueRequest: {
    group: [1, 'Resource'],
    topic: [2, 'Resource'],
    receiptHandle: [3, 'string'],
    messageId: [4, 'string'],
    liteTopic: [7, 'string'],
  },

  OffsetOption: {
    policy: [1, 'int', 'optional'],
    offset: [2, 'int', 'optional'],
    tailN: [3, 'int', 'optional'],
    timestamp: [4, 'int', 'optional'],
  },
  SyncLiteSubscriptionRequest: {
    action: [1, 'int'],
    topic: [2, 'Resource'],
    group: [3, 'Resource'],
    liteTopicSet: [4, 'string', 'repeated'],
    offsetOption: [6, 'OffsetOption', 'optional'],
  },

  ExponentialBackoff: { initial: [1, 'time'], max: [2, 'time'], multiplier: [3, 'float'] },
  CustomizedBackoff: { next: [1, 'time', 'repeated'] },
  RetryPolicy: {
    maxAttempts: [1, 'int'],
    exponentialBackoff: [2, 'ExponentialBackoff', 'optional'],
    customizedBackoff: [3, 'CustomizedBackoff', 'optional'],
  },
  Publishing: {
    topics: [1, 'Resource', 'repeated'],
    maxBodySize: [2, 'int'],
    validateMessageType: [3, 'bool'],
  },
  SubscriptionEntry: { topic: [1, 'Resource'], expression: [2, 'FilterExpression', 'optional'] },
  Subscription: {
    group: [1, 'Resource'],
    subscriptions: [2, 'SubscriptionEntry', 'repeated'],
    fifo: [3, 'bool'],
    receiveBatchSize: [4, 'int'],
    longPollingTimeout: [5, 'time'],
    liteSubscriptionQuota: [6, 'int', 'optional'],
    maxLiteTopicSize: [7, 'int', 'optional'],
  },
  Metric: { on: [1, 'bool'] },
  Settings: {
    clientType: [1, 'int'],
    /** Goes back as it came, like `userAgent`. */
    accessPoint: [2, 'bytes', 'optional'],
    backoffPolicy: [3, 'RetryPolicy', 'optional'],
    requestTimeout: [4, 'time', 'optional'],
    publishing: [5, 'Publishing', 'optional'],
    subscription: [6, 'Subscription', 'optional'],
    userAgent: [7, 'bytes', 'optional'],
    metric: [8, 'Metric', 'optional'],
  },
  ThreadStackTrace: { nonce: [1, 'string'], threadStackTrace: [2, 'string'] },
  VerifyMessageResult: { nonce: [1, 'string'] },
  /** Here and below, `message` is an encoded `Message`. */
  RecoverOrphanedTransactionCommand: { message: [1, 'bytes'], transactionId: [2, 'string'] },
  PrintThreadStackTraceCommand: { nonce: [1, 'string'] },
  VerifyMessageCommand: { nonce: [1, 'string'], message: [2, 'bytes'] },
  NotifyClientTerminationRequest: { group: [1, 'Resource'] },
  NotifyUnsubscribeLiteCommand: { liteTopic: [1, 'string'] },
  TelemetryCommand: {
    status: [1, 'Status', 'optional'],
    settings: [2, 'Settings', 'optional'],
    threadStackTrace: [3, 'ThreadStackTrace', 'optional'],
    verifyMessageResult: [4, 'VerifyMessageResult', 'optional'],
    recoverOrphanedTransactionCommand: [5, 'RecoverOrphanedTransactionCommand', 'optional'],
    printThreadStackTraceCommand: [6, 'PrintThreadStackTraceCommand', 'optional'],
    verifyMessageCommand: [7, 'VerifyMessageCommand', 'optional'],
    notifyUnsubscribeLiteCommand: [9, 'NotifyUnsubscribeLiteCommand', 'optional'],
  },
} as const

export type MessageName = keyof typeof SCHEMA
export type Proto<Name extends MessageName> = Decoded<typeof SCHEMA, Name>
export type ProtoDraft<Name extends MessageName> = Draft<typeof SCHEMA, Name>

export const proto: Codec<typeof SCHEMA> = new Codec(SCHEMA)

/** A message with gRPC's prefix. */
export function framed<Name extends MessageName>(name: Name, message: ProtoDraft<Name>): Buffer {
  return proto.encodePrefixed(name, message)
}

export const Encoding = { IDENTITY: 1, GZIP: 2 } as const
export const FilterType = { TAG: 1, SQL: 2 } as const
