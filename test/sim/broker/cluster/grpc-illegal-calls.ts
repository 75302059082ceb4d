/** A gRPC client whose calls are all wrong. Each must fail, for its own reason or for a fault. */
import { framed, type ProtoDraft } from '../../../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../../packages/grpc/src/rocketmq/status.ts'
import { SimGrpcClient } from '../../clients/grpc-client.ts'
import { ensure } from '../../failure.ts'
import { pick } from '../settings.ts'
import { Readers, Routed } from './deliveries.ts'
import type { Outside } from './outside.ts'

type IllegalCall = readonly [method: string, request: Buffer, code: GrpcCode]

const topic = { name: Routed.PLAIN }
const names = { topic, group: { name: Readers.GRPC } }
const FOREIGN_HANDLE = '0 1 1000 0 0 broker-z 0 0 0'
/**
 * The socket's thread ends a receive that no leader has validated: after the client's own
 * `NotifyClientTermination`, and as docs/design/grpc.md says: "Before a `GOAWAY` or a stop closes a
 * connection, its receives end". So does a follower that loses the leader to which it forwards one.
 */
const ENDED_RECEIVE =
  /(the client has shut down|the connection is about to close|the leader is unreachable)$/

/** A consumer that gets one of these messages fails the run, because it has an unknown name. */
function sending(code: GrpcCode, ...changes: ProtoDraft<'Message'>[]): IllegalCall {
  const messages = changes.map((change) => {
    const systemProperties = { messageId: 'illegal', ...change.systemProperties }
    return { topic, body: Buffer.from('illegal'), ...change, systemProperties }
  })
  return ['SendMessage', framed('SendMessageRequest', { messages }), code]
}

function withHandle(receiptHandle: string): IllegalCall[] {
  const code = GrpcCode.INVALID_RECEIPT_HANDLE
  const fields = { ...names, receiptHandle, invisibleDuration: 1_000 }
  return [
    ['AckMessage', framed('AckMessageRequest', { ...names, entries: [{ receiptHandle }] }), code],
    ['ChangeInvisibleDuration', framed('ChangeInvisibleDurationRequest', fields), code],
  ]
}

const CALLS: readonly IllegalCall[] = [
  sending(GrpcCode.MESSAGE_CORRUPTED),
  sending(GrpcCode.MESSAGE_CORRUPTED, {}, { topic: { name: Routed.FIFO } }),
  sending(GrpcCode.ILLEGAL_TOPIC, { topic: { name: 'no spaces' } }),
  sending(GrpcCode.MESSAGE_BODY_TOO_LARGE, { body: Buffer.alloc(5_000) }),
  sending(GrpcCode.ILLEGAL_DELIVERY_TIME, { systemProperties: { deliveryTimestamp: 2 ** 42 } }),
  sending(GrpcCode.ILLEGAL_LITE_TOPIC, { systemProperties: { liteTopic: 'no spaces' } }),
  sending(GrpcCode.ILLEGAL_MESSAGE_TAG, { systemProperties: { tag: 'a|b' } }),
  ...withHandle('no handle'),
  ...withHandle(FOREIGN_HANDLE),
  [
    'ReceiveMessage',
    framed('ReceiveMessageRequest', { ...names, messageQueue: { topic }, invisibleDuration: 0 }),
    GrpcCode.ILLEGAL_INVISIBLE_TIME,
  ],
  [
    'EndTransaction',
    framed('EndTransactionRequest', { topic, transactionId: 'no id', resolution: 1 }),
    GrpcCode.INVALID_TRANSACTION_ID,
  ],
  ['RecallMessage', framed('RecallMessageRequest', { topic }), GrpcCode.BAD_REQUEST],
  [
    'QueryRoute',
    framed('QueryRouteRequest', { topic: { name: 'None' } }),
    GrpcCode.TOPIC_NOT_FOUND,
  ],
]

export function startIllegalCalls(world: Outside): void {
  const client = new SimGrpcClient(world, 'grpcMistaken', Routed.PLAIN)
  // In a seed with large messages, that body is legal.
  const takesLarge = world.groups.some(({ scenario }) => scenario.gray?.kind === 'largeMessages')
  const calls = CALLS.filter(
    ([, , code]) => !takesLarge || code !== GrpcCode.MESSAGE_BODY_TOO_LARGE,
  )
  client.process.run(async () => {
    for (; world.phase === 'trouble'; await client.process.pause(700)) {
      const queue = pick(world.random, client.queues)
      if (queue === undefined) continue
      const [method, request, expected] = pick(world.random, calls)
      const [response] = await client.call(client.addressOf(queue), method, request, 'Response')
      const code = response?.status.code ?? GrpcCode.INTERNAL_SERVER_ERROR
      // A broker group knows the application's user only after `spread`.
      const isUnknownUser = code === GrpcCode.UNAUTHORIZED || code === GrpcCode.FORBIDDEN
      const isEnded = method === 'ReceiveMessage' && ENDED_RECEIVE.test(response?.status.text ?? '')
      // docs/limitations.md: "A call that cannot be authorized, forwarded or served gets that
      // error, even if it is also invalid."
      const isFault =
        code >= GrpcCode.TOO_MANY_REQUESTS || isEnded || (isUnknownUser && world.scenario.hasUsers)
      ensure(code === expected || isFault, `an illegal ${method} gets ${code}, not ${expected}`)
      if (code === expected) world.count('illegalCalls')
    }
  })
}
