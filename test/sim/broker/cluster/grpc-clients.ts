/** Producers that speak gRPC. The brokers choose the queues of their keys. */
import {
  framed,
  type Proto,
  type ProtoDraft,
  proto,
} from '../../../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../../packages/grpc/src/rocketmq/status.ts'
import { SimGrpcClient } from '../../clients/grpc-client.ts'
import { ensure } from '../../failure.ts'
import { pick } from '../settings.ts'
import { type Message, Readers, Routed } from './deliveries.ts'
import { labelsOf, startReceiving } from './grpc-consumers.ts'
import { startIllegalCalls } from './grpc-illegal-calls.ts'
import type { Outside } from './outside.ts'
import { CHATS, PLAIN_KINDS, startLiteConsumer } from './remoting-clients.ts'

export const Type = { NORMAL: 1, FIFO: 2, DELAY: 3, TRANSACTION: 4, LITE: 5 } as const
const Resolution = { COMMIT: 1, ROLLBACK: 2 } as const
const Source = { CLIENT: 1, CHECK: 2 } as const
const TIMER_MS = 2_000

export function startGrpcClients(world: Outside): void {
  if (world.has('fifo')) {
    startKeyed(world, Routed.FIFO, (key) => ({ messageType: Type.FIFO, messageGroup: `key${key}` }))
    startReceiving(world, Routed.FIFO, Readers.FIFO)
  }
  if (world.has('lite')) {
    startKeyed(world, Routed.LITE, (key) => ({ messageType: Type.LITE, liteTopic: CHATS[key] }))
    if (world.random() < 0.5) startLiteConsumer(world)
    else startReceiving(world, Routed.LITE, Readers.LITE)
  }
  if (world.has('plain')) {
    startPlain(world, Routed.PLAIN, [...PLAIN_KINDS, 'recalled', 'batch'])
    startReceiving(world, Routed.PLAIN, Readers.GRPC)
    startIllegalCalls(world)
  }
}

function startKeyed(
  world: Outside,
  topic: string,
  propertiesOf: (key: number) => ProtoDraft<'SystemProperties'>,
): void {
  const client = new SimGrpcClient(world, `grpc${topic}`, topic)
  world.produce(client.process, topic, async (message, key) => {
    await send(world, client, message, propertiesOf(key))
  })
}

export function startPlain(world: Outside, topic: string, kinds: readonly string[]): void {
  const client = new SimGrpcClient(world, `grpc${topic}`, topic)
  const end = async ({ name, kind }: Message, transactionId: string, source: number) => {
    const resolution = kind === 'commit' ? Resolution.COMMIT : Resolution.ROLLBACK
    const fields = { topic: { name: topic }, messageId: name, transactionId }
    const request = framed('EndTransactionRequest', { ...fields, resolution, source })
    const address = client.addressOf(pick(world.random, client.queues))
    await client.call(address, 'EndTransaction', request, 'Response', name)
  }
  client.onCommand = ({ recoverOrphanedTransactionCommand: check }) => {
    if (check === undefined || client.queues.length === 0) return
    const message = world.deliveries.named(`${proto.decode('Message', check.message).body}`)
    client.process.run(() => end(message, check.transactionId, Source.CHECK))
  }
  const attempt = async (message: Message): Promise<void> => {
    const isHalf = message.kind === 'commit' || message.kind === 'rollback'
    const isTimer = message.kind === 'timer' || message.kind === 'recalled'
    const entry = await send(world, client, message, {
      messageType: isHalf ? Type.TRANSACTION : isTimer ? Type.DELAY : Type.NORMAL,
      ...(isTimer && { deliveryTimestamp: world.loop.wallMs() + TIMER_MS }),
    })
    if (entry?.recallHandle && message.kind === 'recalled') await recall(message, entry)
    if (entry === undefined || !isHalf || client.process.misbehaves(0.3)) return
    await end(message, entry.transactionId, Source.CLIENT)
  }
  world.produce(client.process, topic, attempt, kinds)

  async function recall(
    message: Message,
    { recallHandle }: Proto<'SendResultEntry'>,
  ): Promise<void> {
    const request = framed('RecallMessageRequest', { topic: { name: topic }, recallHandle })
    const address = client.addressOf(pick(world.random, client.queues))
    message.recall = 'tried'
    const [response] = await client.call(
      address,
      'RecallMessage',
      request,
      'Response',
      message.name,
    )
    // Another attempt has its own handle.
    // docs/concepts/delivery.md: "retry, and expect a duplicate"
    // docs/design/replicated-state.md: "a recall fails if its message was delivered early, unless
    // retention has deleted it since"
    const mayBeDeleted = world.groups.some(({ scenario, history }) => {
      return scenario.faults.clockStep > 0 && history.deletedBelow > 0
    })
    if (message.isUncertain || (mayBeDeleted && message.reached.size > 0)) return
    if (response?.status.code !== GrpcCode.OK) return
    ensure(message.reached.size === 0, `${message.name} is recalled after its delivery`)
    message.recall = 'done'
    world.count('routedRecalls')
  }
}

/** Returns the result if it acknowledges the message. */
export async function send(
  world: Outside,
  client: SimGrpcClient,
  message: Message,
  properties: ProtoDraft<'SystemProperties'>,
  marks: readonly { name: string; value: string }[] = [],
): Promise<Proto<'SendResultEntry'> | undefined> {
  const queue = pick(world.random, client.queues)
  if (queue === undefined) return undefined
  const { name, topic, kind } = message
  const batch = kind === 'batch' ? [message, world.deliveries.create(topic, 'plain')] : [message]
  const messages = batch.map(({ name }) => {
    const { userProperties, ...labels } = labelsOf(name)
    userProperties.push(...marks)
    const systemProperties = { messageId: name, ...labels, ...properties }
    return { topic: { name: topic }, systemProperties, userProperties, body: Buffer.from(name) }
  })
  const request = framed('SendMessageRequest', { messages })
  const address = client.addressOf(queue)
  const [response] = await client.call(address, 'SendMessage', request, 'SendMessageResponse', name)
  const code = response?.status.code ?? GrpcCode.INTERNAL_SERVER_ERROR
  for (const one of batch) {
    one.isUncertain ||= code >= GrpcCode.INTERNAL_SERVER_ERROR || code === GrpcCode.MULTIPLE_RESULTS
    one.isAcknowledged = code === GrpcCode.OK
  }
  if (response === undefined || !message.isAcknowledged) return undefined
  const ids = response.entries.map(({ messageId }) => messageId).join()
  ensure(ids === batch.map((one) => one.name).join(), `the response to ${name} has the ids ${ids}`)
  return response.entries[0]
}
