/** Single calls, valid and invalid, that change nothing which a consumer would see. */
import type { ProtoDraft } from '../../../packages/grpc/src/rocketmq/schema.ts'
import type { Result, Side, Topic } from './side.ts'

export type Case = (side: Side) => Promise<Result>

const DAY_MS = 86_400_000
const MIB = 1_024 * 1_024
export const Type = { NORMAL: 1, FIFO: 2, DELAY: 3, TRANSACTION: 4 } as const

export function send(
  side: Side,
  topic: string,
  system: ProtoDraft<'SystemProperties'> = {},
  more: ProtoDraft<'Message'> = {},
): Promise<Result> {
  const usual = { messageId: `id${side.calls}`, messageType: Type.NORMAL, bodyEncoding: 1 }
  const systemProperties = { ...usual, bornTimestamp: Date.now(), ...system }
  const messages = [{ topic: side.topic(topic), systemProperties, body: Buffer.from('m'), ...more }]
  return side.call('producer', 'SendMessage', 'SendMessageRequest', { messages })
}

export function receive(
  side: Side,
  topic: Topic,
  more: ProtoDraft<'ReceiveMessageRequest'> = {},
  brokerName: string | undefined = side.brokerNames[0],
): Promise<Result> {
  return side.call(topic, 'ReceiveMessage', 'ReceiveMessageRequest', {
    group: side.group(topic),
    messageQueue: { topic: side.topic(topic), id: 0, broker: { name: brokerName } },
    filterExpression: { type: 1, expression: '*' },
    batchSize: 32,
    invisibleDuration: 600_000,
    longPollingTimeout: 0,
    ...more,
  })
}

/** AckMessage, ChangeInvisibleDuration or ForwardMessageToDeadLetterQueue. */
export function withReceipt(
  side: Side,
  topic: Topic,
  method: 'AckMessage' | 'ChangeInvisibleDuration' | 'ForwardMessageToDeadLetterQueue',
  entry: { readonly messageId: string; readonly receiptHandle: string },
  invisibleDuration = 600_000,
): Promise<Result> {
  const names = { group: side.group(topic), topic: side.topic(topic) }
  const request = { ...names, ...entry, entries: [entry], invisibleDuration }
  return side.call(topic, method, `${method}Request`, request)
}

export function endTransaction(side: Side, request: ProtoDraft<'EndTransactionRequest'>) {
  const all = { topic: side.topic('Paid'), resolution: 1, source: 1, ...request }
  return side.call('producer', 'EndTransaction', 'EndTransactionRequest', all)
}

const sending = (
  system: ProtoDraft<'SystemProperties'>,
  more: ProtoDraft<'Message'> = {},
): Case => {
  return (side) => send(side, 'Unread', system, more)
}
const delayed = (delayMs: number): Case => {
  return (side) => {
    return send(side, 'Later', { messageType: Type.DELAY, deliveryTimestamp: Date.now() + delayMs })
  }
}
const properties = (count: number, value: string): Case => {
  const userProperties = Array.from({ length: count }, (_, at) => ({ name: `p${at}`, value }))
  return sending({}, { userProperties })
}
/** Between the rounds nothing is left in this topic. */
const receiving = (more: ProtoDraft<'ReceiveMessageRequest'>): Case => {
  return (side) => receive(side, 'Normal', more)
}
const route = (name: (side: Side) => { name: string }): Case => {
  return (side) => {
    const request = { topic: name(side), endpoints: side.endpoints }
    return side.call('producer', 'QueryRoute', 'QueryRouteRequest', request)
  }
}
const assignment = (more: ProtoDraft<'QueryAssignmentRequest'>): Case => {
  return (side) => {
    const names = { topic: side.topic('Normal'), group: side.group('Normal') }
    const request = { ...names, endpoints: side.endpoints, ...more }
    return side.call('Normal', 'QueryAssignment', 'QueryAssignmentRequest', request)
  }
}
const receipt = (method: Parameters<typeof withReceipt>[2], handle: string, ms?: number): Case => {
  return (side) => {
    const receiptHandle = handle.replace('BROKER', side.brokerNames.at(-1) ?? '')
    return withReceipt(side, 'Normal', method, { messageId: 'id', receiptHandle }, ms)
  }
}
const recall = (recallHandle: string): Case => {
  return (side) => {
    const request = { topic: side.topic('Later'), recallHandle }
    return side.call('producer', 'RecallMessage', 'RecallMessageRequest', request)
  }
}
const EXPIRED = '0 1000 1000 0 0 BROKER 0 0 0'

export const CASES: Readonly<Record<string, Case>> = {
  route: route((side) => side.topic('Normal')),
  'route of an unknown topic': route((side) => side.topic('Nowhere')),
  'route of an illegal topic': route(() => ({ name: 'a b' })),
  'route of no topic': route(() => ({ name: '' })),
  'route of a system topic': route(() => ({ name: 'SCHEDULE_TOPIC_XXXX' })),
  assignment: assignment({}),
  'assignment of an illegal group': assignment({ group: { name: 'a b' } }),
  'assignment of an unknown topic': assignment({ topic: { name: 'Nowhere' } }),
  heartbeat: (side) => side.call('producer', 'Heartbeat', 'Response', {}),
  send: sending({ tag: 'A', keys: ['a', 'b'], traceContext: 'trace' }),
  'send of no message': (side) => side.call('producer', 'SendMessage', 'SendMessageRequest', {}),
  'send to an illegal topic': sending({}, { topic: { name: 'a b' } }),
  'send to an unknown topic': (side) => send(side, 'Nowhere'),
  'send without an id': sending({ messageId: '' }),
  'send of an empty body': sending({}, { body: Buffer.alloc(0) }),
  'send of a body above 4 MiB': sending({}, { body: Buffer.alloc(4 * MIB + 1) }),
  'send of a body of 5 MiB': sending({}, { body: Buffer.alloc(5 * MIB) }),
  'send with a bar in its tag': sending({ tag: 'A|B' }),
  'send with a blank tag': sending({ tag: ' ' }),
  'send with a control character in its tag': sending({ tag: 'A\n' }),
  'send with a blank key': sending({ keys: [' '] }),
  'send with a control character in a key': sending({ keys: ['a\t'] }),
  'send with a system property': sending({}, { userProperties: [{ name: 'KEYS', value: 'a' }] }),
  'send with a control character in a property': properties(1, '\u0001'),
  'send with 129 properties': properties(129, 'v'),
  'send with 20 KiB of properties': properties(1, 'v'.repeat(20_480)),
  'send with 40 KiB of properties': properties(1, 'v'.repeat(40_960)),
  'send with a long message group': sending({ messageGroup: 'g'.repeat(64) }),
  'send with a control character in its group': sending({ messageGroup: 'g\n' }),
  'send of another type than its topic': sending({ messageType: Type.FIFO, messageGroup: 'g' }),
  'send delayed by an hour': delayed(DAY_MS / 24),
  'send delayed by 2 days': delayed(2 * DAY_MS),
  'send delayed by 2 years': delayed(730 * DAY_MS),
  'recall with a malformed handle': recall('no handle'),
  'end of no transaction': (side) => endTransaction(side, { transactionId: '' }),
  'end of an unknown transaction': (side) => endTransaction(side, { transactionId: 'unknown' }),
  receive: receiving({}),
  'receive of 100 messages': receiving({ batchSize: 100 }),
  'receive of an illegal group': receiving({ group: { name: 'a b' } }),
  'receive of an unknown topic': receiving({ messageQueue: { topic: { name: 'Nowhere' } } }),
  'receive with malformed SQL': receiving({ filterExpression: { type: 2, expression: 'a >' } }),
  'receive with only bars for tags': receiving({ filterExpression: { type: 1, expression: '||' } }),
  'receive that hides for no time': receiving({ invisibleDuration: 0 }),
  'receive that hides for 5 s': receiving({ invisibleDuration: 5_000 }),
  'receive that hides for a day': receiving({ invisibleDuration: DAY_MS }),
  'receive that hides for a week': receiving({ invisibleDuration: 7 * DAY_MS }),
  'acknowledgement with a malformed receipt': receipt('AckMessage', 'no receipt'),
  'acknowledgement with an expired receipt': receipt('AckMessage', EXPIRED),
  'new duration with a malformed receipt': receipt('ChangeInvisibleDuration', 'no receipt'),
  'new duration with an expired receipt': receipt('ChangeInvisibleDuration', EXPIRED),
  'new duration of a week': receipt('ChangeInvisibleDuration', EXPIRED, 7 * DAY_MS),
  'dead letter with a malformed receipt': receipt('ForwardMessageToDeadLetterQueue', 'no receipt'),
  'dead letter with an expired receipt': receipt('ForwardMessageToDeadLetterQueue', EXPIRED),
}
