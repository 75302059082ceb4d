/** Sends one kind of message through gRPC. A transaction keeps its lane until it is committed. */
import { proto } from '../../../packages/grpc/src/rocketmq/schema.ts'
import { type GrpcLoadClient, message, resource } from '../../../test/harness/grpc-load.ts'
import { BODY_BYTES } from '../../scenarios/cluster/measure-send.ts'
import { checkStatus } from '../flow/consumer-group.ts'
import { openGrpcClient } from '../grpc-client.ts'
import type { KindBroker } from './broker.ts'
import { CONNECTIONS, grpcTypeOf, type SendKind, VARIANTS, WINDOW } from './send-kinds.ts'
import { type Limit, type Sent, within } from './visible.ts'

const BODY = Buffer.alloc(BODY_BYTES, 1)
const PREFIX_BYTES = 5
const IDENTITY = 1
const COMMIT = 1
let nextId = 1_000_000_000

/** @throws Error when a call fails */
export async function sendGrpc(
  { address, access }: KindBroker,
  topic: string,
  kind: SendKind,
  limit: Limit,
): Promise<Sent> {
  const { batchMessages = 1 } = kind
  const continuesAfter = within(limit)
  let acknowledged = 0
  const lane = async (client: GrpcLoadClient): Promise<void> => {
    do {
      const response = await client.call('SendMessage', sendRequest(topic, kind))
      checkStatus('SendMessage', response)
      if (kind.type === 'TRANSACTION') {
        const request = commitRequest(topic, response)
        checkStatus('EndTransaction', await client.call('EndTransaction', request))
      }
      acknowledged += batchMessages
    } while (continuesAfter(acknowledged))
  }
  const producer = async (_: unknown, at: number): Promise<void> => {
    const client = await openGrpcClient({ address, access, topic }, at)
    const lanes = Array.from({ length: WINDOW / batchMessages }, () => lane(client))
    await Promise.all(lanes).finally(() => client.close())
  }
  await Promise.all(Array.from({ length: CONNECTIONS }, producer))
  return { acknowledged, failed: 0 }
}

export function sendRequest(topic: string, kind: SendKind): Buffer {
  return message((writer) => {
    for (let left = kind.batchMessages ?? 1; left > 0; left--) {
      const [from, number] = [writer.sizeBytes, nextId++]
      const id = `01AC1F6B0C2D3E0001000000${number}`
      const system = writer.blob(4, BODY).sizeBytes
      kind.fields?.(writer, id, number % VARIANTS)
      writer.text(8, 'load').time(7, Date.now()).int(6, grpcTypeOf(kind)).int(5, IDENTITY)
      resource(writer.text(3, id).wrap(3, system), 1, topic).wrap(1, from)
    }
  })
}

function commitRequest(topic: string, response: Buffer): Buffer {
  const [entry] = proto.decode('SendMessageResponse', response.subarray(PREFIX_BYTES)).entries
  if (entry === undefined) throw new Error('the response to a send has no entry')
  return message((writer) => {
    writer.int(4, COMMIT).text(3, entry.transactionId).text(2, entry.messageId)
    resource(writer, 1, topic)
  })
}
