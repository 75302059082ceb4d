/**
 * A gRPC client process. It calls any replica that its route names, as behind a load balancer, and
 * keeps a telemetry stream to one of them. It never retries automatically. On a calm day it is like
 * Java's client with a group address instead: it keeps its connections, and obeys GOAWAY.
 */
import { createHmac } from 'node:crypto'
import {
  framed,
  type MessageName,
  type Proto,
  type ProtoDraft,
  proto,
} from '../../../packages/grpc/src/rocketmq/schema.ts'
import { GrpcCode } from '../../../packages/grpc/src/rocketmq/status.ts'
import type { ClientEnvironment } from '../broker/environment.ts'
import type { Task } from '../broker/event-loop.ts'
import { addressOf, pick, type Scenario } from '../broker/settings.ts'
import { groupAddressOf, SITES } from '../broker/standby/scenario.ts'
import { ensure } from '../failure.ts'
import { POLL_MS, SimClient } from './client.ts'
import { GrpcChannel } from './grpc-channel.ts'
import type { Call } from './grpc-consumer.ts'

const TIMEOUT_MS = 1_500
/** The texts of JavaScript's own errors, which a broker returns like any other. */
const BUG = /is not (defined|a function|iterable)|Cannot (read|set|destructure)/
const ROUTE_MS = 1_400
const HEARTBEAT_MS = 1_500
/** Of Java's client. */
const CALM = { timeoutMs: 3_000, routeMs: 5_000, heartbeatMs: 10_000, reopenMs: 1_000 }

export const ClientType = { PRODUCER: 1, PUSH: 2, SIMPLE: 3, LITE_PUSH: 5 } as const

export interface Consumer {
  readonly group: string
  readonly clientType: number
}

interface GrpcWorld extends ClientEnvironment {
  /** The broker groups whose replicas it calls. */
  readonly groups: readonly { readonly scenario: Scenario }[]
}

export class SimGrpcClient {
  /** Has the thread and the name. */
  readonly process: SimClient
  queues: readonly Proto<'MessageQueue'>[] = []
  onCommand: (command: Proto<'TelemetryCommand'>) => void = () => {}
  readonly #world: GrpcWorld
  readonly #channels = new Map<string, GrpcChannel>()
  /** The addresses that it was configured with. */
  readonly #endpoints: readonly string[]

  /** `consumer`: absent for a producer. */
  constructor(world: GrpcWorld, name: string, topicName: string, consumer?: Consumer) {
    const topic = { name: topicName }
    const { group, clientType = ClientType.PRODUCER } = consumer ?? {}
    const settings =
      group === undefined
        ? { clientType, publishing: { topics: [topic] } }
        : { clientType, subscription: { group: { name: group }, subscriptions: [{ topic }] } }
    this.#world = world
    this.#endpoints = world.groups.flatMap(endpointsOf)
    this.process = new SimClient(world, name)
    this.process.run(() => this.#refresh(topic, group))
    if (!world.scenario.calm) this.process.run(() => this.#keepTelemetry(settings))
    else for (const address of this.#endpoints) this.#keepSession(address, settings)
  }

  /** Mostly the first address of the queue, which is its leader. */
  addressOf({ broker }: Proto<'MessageQueue'>): string {
    const first = broker.endpoints?.addresses[0]
    if (first !== undefined && !this.process.misbehaves(0.3)) return `${first.host}:${first.port}`
    return pick(this.#world.random, this.#endpoints)
  }

  /** `addressOf` is asked for each call. */
  callAt(addressOf: () => string): Call {
    return (...call) => this.call(addressOf(), ...call)
  }

  /** The messages of the response. None: the call may or may not take effect. */
  async call<Name extends MessageName>(
    address: string,
    method: string,
    request: Buffer,
    response: Name,
    about = '',
  ): Promise<Proto<Name>[]> {
    const { loop, random, scenario } = this.#world
    const channel = this.channelTo(address)
    const streamId = channel.nextStreamId
    const messages: Buffer[] = []
    const waitMs =
      (scenario.calm ? CALM.timeoutMs : TIMEOUT_MS) + (method === 'ReceiveMessage' ? POLL_MS : 0)
    const timeoutMs = this.process.misbehaves(0.02) ? random() * 100 : waitMs
    let timeout: Task | undefined
    await new Promise<void>((onEnd) => {
      const listener = { onMessage: (bytes: Buffer) => void messages.push(bytes), onEnd }
      const language = scenario.splicesGrpc && { 'x-mq-language': 'JAVA' }
      const headers = { ...headersOf(method, this.process), ...language }
      const cancel = channel.open(headers, request, false, listener)
      timeout = loop.plan(loop.current, timeoutMs, cancel)
    })
    timeout?.cancel()
    // gRPC itself repeats a call that the server has not accepted.
    if (streamId > (channel.lastStreamId ?? streamId))
      return this.call(address, method, request, response, about)
    if (messages.length === 0 && !scenario.calm && random() < 0.3) channel.close()
    const statuses = messages.flatMap((bytes) => proto.decode('Response', bytes).status.text || [])
    const result = statuses[0] ?? 'no response'
    this.#world.say(this.process.name, `${address} ${method} ${about}: ${result}`)
    ensure(!BUG.test(result), `${method} fails with ${result}`)
    this.#world.count('grpcCalls')
    return messages.map((bytes) => proto.decode(response, bytes))
  }

  async #refresh(topic: { name: string }, name: string | undefined): Promise<void> {
    while (this.#world.phase !== 'idle') {
      const address = pick(this.#world.random, this.#endpoints)
      const queues = await (name === undefined
        ? this.#route(address, topic)
        : this.#assignment(address, topic, { name }))
      if (queues.length > 0) this.queues = queues
      if (this.#world.scenario.calm && queues.length > 0) await this.#world.loop.pass(CALM.routeMs)
      else await this.process.pause(queues.length > 0 ? ROUTE_MS : 100)
    }
  }

  async #route(address: string, topic: { name: string }) {
    const request = framed('QueryRouteRequest', { topic })
    const [response] = await this.call(address, 'QueryRoute', request, 'QueryRouteResponse')
    return response?.messageQueues ?? []
  }

  async #assignment(address: string, topic: { name: string }, group: { name: string }) {
    const request = framed('QueryAssignmentRequest', { topic, group })
    const [response] = await this.call(
      address,
      'QueryAssignment',
      request,
      'QueryAssignmentResponse',
    )
    return (response?.assignments ?? []).map(({ messageQueue }) => messageQueue)
  }

  /** A real client renews its settings every five minutes, and sends heartbeats in between. */
  async #keepTelemetry(settings: ProtoDraft<'Settings'>): Promise<void> {
    const request = framed('TelemetryCommand', { settings })
    const listener = {
      onMessage: (bytes: Buffer) => this.onCommand(proto.decode('TelemetryCommand', bytes)),
      onEnd: () => {},
    }
    for (let turn = 0; this.#world.phase !== 'idle'; turn++) {
      const { groups, phase, random } = this.#world
      // A real producer has a stream to each broker group of its route, so all can check back.
      const visitsAll = phase === 'calm' && settings.publishing !== undefined
      const next = groups[turn % groups.length] as (typeof groups)[number]
      const address = pick(random, visitsAll ? endpointsOf(next) : this.#endpoints)
      const headers = headersOf('Telemetry', this.process)
      const cancel = this.channelTo(address).open(headers, request, true, listener)
      for (let beat = 0; beat < 3; beat++) {
        await this.process.pause(HEARTBEAT_MS)
        const [response] = await this.call(address, 'Heartbeat', framed('Response', {}), 'Response')
        if (response?.status.code !== GrpcCode.OK) break
      }
      if (this.process.misbehaves(0.3)) {
        await this.call(address, 'NotifyClientTermination', framed('Response', {}), 'Response')
      }
      cancel()
    }
    for (const channel of this.#channels.values()) channel.close()
  }

  #keepSession(address: string, settings: ProtoDraft<'Settings'>): void {
    const world = this.#world
    const heartbeat = framed('HeartbeatRequest', { clientType: settings.clientType })
    const [headers, request] = [
      headersOf('Telemetry', this.process),
      framed('TelemetryCommand', { settings }),
    ]
    this.process.run(async () => {
      for (; world.phase !== 'idle'; await world.loop.pass(CALM.reopenMs)) {
        await new Promise<void>((onEnd) => {
          this.channelTo(address).open(headers, request, true, { onMessage: () => {}, onEnd })
        })
      }
    })
    this.process.run(async () => {
      for (; world.phase !== 'idle'; await world.loop.pass(CALM.heartbeatMs)) {
        await this.call(address, 'Heartbeat', heartbeat, 'Response')
      }
    })
  }

  channelTo(address: string): GrpcChannel {
    const known = this.#channels.get(address)
    if (known?.isClosed || known?.lastStreamId !== undefined) this.#channels.delete(address)
    return this.#channels.getOrInsertComputed(address, () => {
      const { calm, splicesGrpc } = this.#world.scenario
      const channel = new GrpcChannel(address, undefined, calm?.dialect.startsWith('java'))
      return calm || splicesGrpc ? channel.obeyGoAway() : channel
    })
  }
}

function endpointsOf({ scenario }: GrpcWorld['groups'][number]): string[] {
  const { groupAddress, members, nodes, standby } = scenario
  if (scenario.calm) return [groupAddress]
  if (standby && groupAddress) return SITES.map((site) => groupAddressOf(scenario, site))
  return Array.from(
    { length: standby ? nodes : members },
    (_, at) => `${addressOf(scenario, at)}:10911`,
  )
}

export function headersOf(
  method: string,
  { name, credentials }: Pick<SimClient, 'name' | 'credentials'>,
): Record<string, string> {
  const headers = {
    ':method': 'POST',
    ':scheme': 'http',
    ':path': `/apache.rocketmq.v2.MessagingService/${method}`,
    'content-type': 'application/grpc',
    'x-mq-client-id': name,
  }
  if (credentials === undefined) return headers
  const signature = createHmac('sha1', credentials.secretKey).update('now').digest('hex')
  const fields = `Credential=${credentials.accessKey}, SignedHeaders=x, Signature=${signature}`
  return { ...headers, 'x-mq-date-time': 'now', authorization: `MQv2-HMAC-SHA1 ${fields}` }
}
