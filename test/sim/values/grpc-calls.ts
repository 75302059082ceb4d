/** The gRPC calls with their usual values. The other fields come from the schema. */
import type { MessageName } from '../../../packages/grpc/src/rocketmq/schema.ts'
import { BODY, RECALL_HANDLE, RECEIPT } from './messages.ts'
import { protobuf } from './protobuf.ts'
import type { RequestKind } from './request.ts'
import { allOptional, joined, optional, Packed, type Templates, textOf } from './template.ts'

const [topic, group] = [{ name: 'X' }, { name: 'XG' }]
const receiptHandle = joined(' ', { ...RECEIPT, physicalOffset: '$popPosition' })
const held = { group, topic, receiptHandle, messageId: 'id' }
const endpoints = { scheme: 1, addresses: [{ host: '10.0.0.1', port: 10_911 }] }
const transactionId = new Packed(
  ['$halfKey', 'broker-a', '$halfOffset', '$halfPosition'],
  (parts) => Object.values(parts).map(textOf).join(':').replace(':', '|'),
)

function send(name: string, system: Templates): [MessageName, Templates] {
  const systemProperties = { messageId: BODY, tag: 'A', bodyEncoding: 1, ...system }
  const userProperties = [{ name: 'price', value: '2' }]
  const message = { topic: { name }, systemProperties, userProperties, body: BODY }
  return ['SendMessageRequest', { messages: [message] }]
}

function receive(names: Templates, filterExpression: Templates): [MessageName, Templates] {
  const messageQueue = {
    topic: names.topic ?? { name: '$sentTopic' },
    id: -1,
    broker: { name: 'broker-a' },
  }
  const times = { invisibleDuration: { seconds: 10 }, longPollingTimeout: { seconds: 0 } }
  const wanted = { group: names.group ?? group, messageQueue, filterExpression, batchSize: 2 }
  return ['ReceiveMessageRequest', { ...wanted, ...times }]
}

function settings(fields: Templates): [MessageName, Templates] {
  return ['TelemetryCommand', { settings: fields }]
}

const lite = { topic: { name: 'L' }, group: { name: 'Lite' } }
const subscriptions = [{ topic, expression: { type: 2, expression: 'price > 1.5' } }]

export const CALLS: Readonly<Record<string, readonly [MessageName, Templates]>> = {
  QueryRoute: ['QueryRouteRequest', { topic, endpoints }],
  QueryAssignment: ['QueryAssignmentRequest', { topic, group, endpoints }],
  SendMessage: send('T', { messageType: 1 }),
  'SendMessage.fifo': send('T', { messageType: 2, messageGroup: 'a' }),
  'SendMessage.timer': send('T', { messageType: 3, deliveryTimestamp: { seconds: '$second' } }),
  'SendMessage.half': send('T', { messageType: 4 }),
  'SendMessage.lite': send('L', { messageType: 5, liteTopic: 'a' }),
  ReceiveMessage: receive({}, { type: 1, expression: 'A' }),
  'ReceiveMessage.sql': receive({}, { type: 2, expression: 'price > 1.5' }),
  'ReceiveMessage.keys': receive({ group: { name: 'Keys' } }, { type: 1, expression: '*' }),
  'ReceiveMessage.lite': receive(lite, { type: 1, expression: '*' }),
  AckMessage: [
    'AckMessageRequest',
    { group, topic, entries: [{ messageId: 'id', receiptHandle }] },
  ],
  ChangeInvisibleDuration: [
    'ChangeInvisibleDurationRequest',
    { ...held, invisibleDuration: { seconds: 1 } },
  ],
  ForwardMessageToDeadLetterQueue: ['ForwardMessageToDeadLetterQueueRequest', held],
  EndTransaction: [
    'EndTransactionRequest',
    { topic, messageId: '$halfKey', transactionId, resolution: 1 },
  ],
  RecallMessage: ['RecallMessageRequest', { topic, recallHandle: RECALL_HANDLE }],
  SyncLiteSubscription: [
    'SyncLiteSubscriptionRequest',
    { ...lite, action: 0, liteTopicSet: ['a'] },
  ],
  AdoptHolds: ['QueryAssignmentRequest', { topic, group }],
  Cancel: ['Response', {}],
  Telemetry: settings({ clientType: 2, subscription: { group, subscriptions } }),
  'Telemetry.producer': settings({ clientType: 1, publishing: { topics: [{ name: 'T' }] } }),
  Heartbeat: ['HeartbeatRequest', { clientType: 2 }],
  NotifyClientTermination: ['NotifyClientTerminationRequest', { group }],
}

const HEADERS: Templates = {
  'x-mq-client-id': 'odd',
  ...allOptional({
    ...{ ':method': 'POST', ':path': '/', 'content-type': 'application/grpc' },
    ...{ 'x-mq-language': 'GOLANG', 'x-mq-client-version': joined('.', [5, 1, 2]) },
    ...{ 'x-mq-date-time': 'now', authorization: 'MQv2-HMAC-SHA1 Credential=a, Signature=00' },
    ...{ 'grpc-timeout': joined('', { count: 3, unit: 'S' }), 'grpc-encoding': 'gzip' },
  }),
}

export const GRPC_CALLS: readonly RequestKind[] = Object.entries(CALLS).map(([name, call]) => ({
  name,
  server: 'grpc',
  isSend: name.startsWith('SendMessage'),
  template: { headers: HEADERS, isCompressed: optional(1), message: protobuf(...call) },
}))
