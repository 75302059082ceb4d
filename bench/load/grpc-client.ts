/**
 * Starts a gRPC client as Java's does: it asks its endpoint for a route, connects to one of the
 * route's addresses, keeps a telemetry stream open, and sends heartbeats. Java picks the address at
 * random. Here the clients take turns, so that each run has the same share at the followers.
 */

import { MESSAGE_PREFIX_BYTES } from '../../packages/grpc/src/index.ts'
import { proto } from '../../packages/grpc/src/rocketmq/schema.ts'
import {
  codeOf,
  consumerSettings,
  GrpcLoadClient,
  message,
  producerSettings,
  resource,
} from '../../test/harness/grpc-load.ts'
import type { Access } from '../../test/harness/queue-reads.ts'

export interface GrpcApplication {
  /** The endpoint. */
  readonly address: string
  readonly access?: Access | undefined
  readonly topic: string
  readonly topics?: readonly string[]
  /** Absent: a producer. */
  readonly group?: string
  readonly isPush?: boolean
}

const HEARTBEAT_MS = 10_000
const IPV4 = 1
const ClientType = { PRODUCER: 1, PUSH_CONSUMER: 2, SIMPLE_CONSUMER: 3 } as const
/** By endpoint, so that two broker groups that are compared get the same shares. */
const turns = new Map<string, number>()

/** @throws Error when the topic has no route */
export async function openGrpcClient(
  application: GrpcApplication,
  number: number,
): Promise<GrpcLoadClient> {
  const { address, access, topic, topics = [topic], group, isPush } = application
  const turn = turns.get(address) ?? 0
  turns.set(address, turn + 1)
  const clientId = `${group ?? topic}-${number}`
  const first = await GrpcLoadClient.open(address, clientId, access)
  const addresses = await routeOf(first, application).finally(() => first.close())
  const client = await GrpcLoadClient.open(
    addresses[turn % addresses.length] as string,
    clientId,
    access,
  )
  const settings =
    group === undefined ? producerSettings(topics) : consumerSettings(topics, group, isPush)
  client.keep('Telemetry', settings)
  const heartbeat = message((writer) => {
    const consumerType = isPush ? ClientType.PUSH_CONSUMER : ClientType.SIMPLE_CONSUMER
    if (group === undefined) writer.int(2, ClientType.PRODUCER)
    else resource(writer.int(2, consumerType), 1, group)
  })
  client.callEvery(HEARTBEAT_MS, 'Heartbeat', heartbeat)
  return client
}

async function routeOf(
  client: GrpcLoadClient,
  { address, topic }: GrpcApplication,
): Promise<string[]> {
  const [host = '', port] = address.split(':')
  const request = message((writer) => {
    writer.int(2, Number(port)).text(1, host).wrap(2, 0).int(1, IPV4).wrap(2, 0)
    resource(writer, 1, topic)
  })
  const response = await client.call('QueryRoute', request)
  const route = proto.decode('QueryRouteResponse', response.subarray(MESSAGE_PREFIX_BYTES))
  const addresses = route.messageQueues[0]?.broker.endpoints?.addresses ?? []
  if (addresses.length === 0) throw new Error(`${topic} has no route: code ${codeOf(response)}`)
  return addresses.map((one) => `${one.host}:${one.port}`)
}
