/**
 * Two broker groups with users, for tests of gRPC: the real connections, sessions and broker
 * threads, without sockets or HTTP/2. The user `shop` may do everything, only from `CLIENT_HOST`.
 */

import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import type { TestContext } from 'node:test'
import {
  type Call,
  MESSAGE_PREFIX_BYTES,
  type MessageName,
  type Proto,
  type ProtoDraft,
  proto,
} from '@ringledger/grpc'
import type { Connection } from '@ringledger/network'
import { ThreadMemory } from '@ringledger/network'
import { encodeCommand, isResponse, RequestCode, signed } from '@ringledger/protocol'
import type { NodeSettings } from '@ringledger/settings'
import { TestBroker } from '../../service/broker-agent-fake.ts'
import { hostIn, vouchFor } from '../../shared/addresses/forwarded-address.ts'
import type { TopicRoute } from '../../shared/cluster-questions.ts'
import { FORWARDED_FLAG } from '../../shared/leader-requests.ts'
import { FakeConnection } from '../connection-fake.ts'
import type { ForwardedCall } from '../forwarding-link.ts'
import type { CallResponse } from './broker-group-forwarder.ts'
import { GrpcClient, type GrpcLimits } from './grpc-client.ts'
import { grpcLimits } from './grpc-limits.ts'

export const CLIENT_HOST = '10.1.1.1'
const BROKER_HOST = '10.9.9.9'
const ROOT = { accessKey: 'root', secretKey: 'root-password' }
const INNER = { accessKey: 'inner', secretKey: 'inner-password' }
const ADMIN_CONNECTION = 1
const FORWARDING_CONNECTION = 2
const STEP_MS = 250
const QUIET_ROUNDS = 3

export class FakeCall implements Call {
  readonly id: number
  readonly path: string
  isOver = false
  attachment: unknown
  readonly #headers: Readonly<Record<string, string>>
  readonly #messages: Buffer[] = []

  constructor(id: number, method: string, headers: Readonly<Record<string, string>>) {
    this.id = id
    this.path = `/apache.rocketmq.v2.MessagingService/${method}`
    this.#headers = headers
  }

  header(name: string): string | undefined {
    return this.#headers[name]
  }

  write(messages: Uint8Array): void {
    const bytes = Buffer.from(messages)
    for (let at = 0; at < bytes.length;) {
      const start = at + MESSAGE_PREFIX_BYTES
      at = start + bytes.readUInt32BE(at + 1)
      this.#messages.push(bytes.subarray(start, at))
    }
  }

  respond(bytes: Buffer, start: number, end: number): void {
    this.write(bytes.subarray(start, end))
    this.end()
  }

  end(): void {
    this.isOver = true
  }

  read<Name extends MessageName>(name: Name): Proto<Name>[] {
    return this.#messages.map((bytes) => proto.decode(name, bytes))
  }

  /** Undefined while there is no response. */
  get code(): number | undefined {
    return this.read('Response')[0]?.status.code
  }
}

/** A connection of clients. */
export class Channel {
  readonly client: GrpcClient
  readonly socket: FakeConnection
  /** Its path has died without a reset. */
  isSilent = false
  readonly #calls: FakeCall[] = []
  readonly #onClose: () => void

  constructor(group: FakeGroup, id: number, host: string) {
    const { broker, connections, limits } = group
    const onClose = (): void => {
      if (!this.client.lingers && connections.delete(id)) broker.disconnect(id)
    }
    const onFrame = (_: unknown, frames: Buffer, start: number, end: number): boolean => {
      broker.deliver(Buffer.from(frames.subarray(start, end)), id)
      return true
    }
    const onCalls = (_: unknown, record: Buffer, sizeBytes: number): boolean => {
      const copy = Buffer.from(record.subarray(0, sizeBytes))
      broker.port.deliver((events) => {
        events.onCalls(id, copy, 0, sizeBytes)
        // The ring is reused as soon as the call is over.
        copy.fill(0xcc)
      })
      return true
    }
    const onFrames = (_: unknown, __: Buffer, start: number): number => start
    const gate = { onFrames, onFrame, takesCalls: true, onCalls, onClose }
    const socket = Object.assign(new FakeConnection(id), { remoteAddress: `${host}:40000` })
    this.client = new GrpcClient(socket as unknown as Connection, gate, limits)
    // Calls bypass HTTP/2, so every further frame is a PING, or a GOAWAY before one.
    socket.outbox.commit = () => {
      if (this.isSilent) return
      this.client.take(Buffer.alloc(0), 0, 0)
      this.client.onPingAcknowledged()
    }
    this.socket = socket
    this.#onClose = onClose
    connections.set(id, this.client)
    broker.connect(id, host)
  }

  /** `user`: its name, with a password of its own after a colon. */
  open<Name extends MessageName>(
    method: string,
    name: Name,
    message: ProtoDraft<Name>,
    { user = 'shop', ...more }: Readonly<Record<string, string>> = {},
  ): FakeCall {
    const [username, password = `${user}-password`] = user.split(':')
    const signature = createHmac('sha1', password).update('now').digest('hex')
    const call = new FakeCall(2 * this.#calls.length + 1, method, {
      'x-mq-client-id': 'client',
      'x-mq-date-time': 'now',
      authorization: `MQv2-HMAC-SHA1 Credential=${username}, SignedHeaders=x, Signature=${signature}`,
      ...more,
    })
    this.#calls.push(call)
    const bytes = proto.encode(name, message)
    this.client.onMessage(call, bytes, 0, bytes.length)
    this.client.onReadEnd()
    return call
  }

  cancel(call: FakeCall): void {
    call.end()
    this.client.onCancel(call)
    this.client.onReadEnd()
  }

  close(): void {
    for (const call of this.#calls) if (!call.isOver) this.cancel(call)
    this.client.closed()
    this.#onClose()
  }
}

/** A broker group of one replica. */
export class FakeGroup {
  readonly name: string
  readonly broker: TestBroker
  readonly connections: Map<number, GrpcClient> = new Map()
  /** As `wipeWritePerm` has left it at the name servers. */
  permission = 6
  limits: GrpcLimits
  readonly #cluster: GrpcCluster
  readonly #forwarded = new Map<number, (response: CallResponse) => void>()
  #lastId = FORWARDING_CONNECTION

  constructor(cluster: GrpcCluster, name: string, settings: Partial<NodeSettings>) {
    const access = {
      authenticationEnabled: true,
      authorizationEnabled: true,
      authenticationWhitelist: [],
      authorizationWhitelist: [],
      firstUsers: [ROOT],
      innerCredentials: INNER,
    }
    const features = { enableLmq: true, enableMultiDispatch: true, recallMessageEnable: true }
    const own = { brokerName: name, nameServers: ['names:9876'], access }
    this.name = name
    this.#cluster = cluster
    this.broker = new TestBroker({ ...features, ...own, ...settings }).lead()
    this.broker.connect(FORWARDING_CONNECTION, BROKER_HOST)
    this.limits = this.newThread()
    const entry = { resource: '*', actions: ['All'], sourceIps: [CLIENT_HOST], decision: 'Allow' }
    for (const username of ['shop', 'other']) {
      this.admin(RequestCode.AUTH_CREATE_USER, { username }, { password: `${username}-password` })
      const policies = [{ policyType: 'Custom', entries: [entry] }]
      this.admin(RequestCode.AUTH_CREATE_ACL, { subject: `User:${username}` }, { policies })
    }
  }

  /** Later connections share nothing with earlier ones, as at another thread or replica. */
  newThread(): GrpcLimits {
    const forward = (replicas: readonly string[], call: ForwardedCall, from: string) => {
      const target = this.#cluster.groups.find(({ address }) => address === replicas[0])
      assert.ok(
        target !== undefined && target !== this,
        'calls are forwarded to another broker group',
      )
      return target.#take(call, hostIn(from) as string)
    }
    const forwarder = { forward, isIdle: true, close: async () => {} }
    // There is no core thread, so no send is translated for it.
    const memory = new ThreadMemory(this.broker.agent.context.memory.budget)
    this.limits = { ...grpcLimits(this.broker.settings, memory), forwarder, signatures: 'optional' }
    return this.limits
  }

  get address(): string {
    return `${this.name}:10911`
  }

  connect(host: string = CLIENT_HOST): Channel {
    this.#lastId += 1
    return new Channel(this, this.#lastId, host)
  }

  /** A remoting request of the super user, which must succeed. */
  admin(code: number, ext: Record<string, string>, content: object = {}): void {
    const body = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content))
    const request = signed({ code, ext, body, version: 493 }, ROOT)
    const response = this.broker.request({ ...request, connectionId: ADMIN_CONNECTION })
    assert.equal(response?.code, 0, `${response?.remark}`)
  }

  createTopic(topic: string, type = '', queues = 2): void {
    const counts = { readQueueNums: String(queues), writeQueueNums: String(queues), perm: '6' }
    const attributes = type === '' ? '' : `+message.type=${type}`
    this.admin(RequestCode.UPDATE_AND_CREATE_TOPIC, { topic, ...counts, attributes })
  }

  /** Messages in each queue. */
  stored(topic: string, queues = 2): number[] {
    return Array.from({ length: queues }, (_, id) => this.broker.store.queues.maxOffset(topic, id))
  }

  /** Runs the broker and delivers its output. False: there was none. */
  turn(): boolean {
    const { broker } = this
    broker.run()
    const questions = broker.clusterQuestions.splice(0)
    for (const { routes } of questions) {
      const found = new Map(routes.map((topic) => [topic, this.#cluster.routeOf(topic, this)]))
      broker.agent.onClusterResponses({ routes: found, consumers: new Map() })
    }
    const frames = broker.frames()
    for (const { connectionId, command, bytes } of frames) {
      this.connections.get(connectionId)?.outbox.write(bytes ?? encodeCommand(command))
      if (connectionId !== FORWARDING_CONNECTION) continue
      if (isResponse(command)) this.#forwarded.get(command.opaque)?.(command)
      else for (const other of this.#cluster.groups) other.limits.sessions.tell(command)
    }
    return frames.length + questions.length > 0
  }

  #take(call: ForwardedCall, host: string): Promise<CallResponse> {
    const opaque = this.#forwarded.size
    const forwarded = { opaque, flag: FORWARDED_FLAG, remark: vouchFor(host, call.ext, INNER) }
    this.broker.deliver(encodeCommand({ ...call, ...forwarded }), FORWARDING_CONNECTION)
    return new Promise((resolve) => this.#forwarded.set(opaque, resolve))
  }
}

export class GrpcCluster {
  readonly a: FakeGroup
  readonly b: FakeGroup
  readonly groups: readonly FakeGroup[]
  readonly #test: TestContext

  constructor(t: TestContext, settings: Partial<NodeSettings> = {}) {
    this.#test = t
    this.a = new FakeGroup(this, 'group-a', settings)
    this.b = new FakeGroup(this, 'group-b', settings)
    this.groups = [this.a, this.b]
    t.mock.timers.enable({ apis: ['setTimeout'] })
    t.mock.method(performance, 'now', () => this.a.broker.clock.monotonicMs())
    t.after(() => {
      for (const { broker } of this.groups) broker.close()
    })
  }

  /** As the main thread of `asker` reports it; each gets the broker groups in another order. */
  routeOf(topic: string, requester: FakeGroup): TopicRoute {
    const entries = this.groups.flatMap(({ name, broker, permission: perm, address }) => {
      const config = broker.agent.context.topics.get(topic)
      if (config === undefined) return []
      const { readQueueNums, writeQueueNums, attributes } = config
      const route = { readQueueNums, writeQueueNums, perm, members: [address] }
      return [[name, { ...route, messageType: attributes['message.type'] }] as const]
    })
    return new Map(requester === this.a ? entries : entries.reverse())
  }

  /** Until nothing happens any more without time passing. */
  async settle(): Promise<void> {
    for (let quiet = 0; quiet < QUIET_ROUNDS; quiet++) {
      for (const group of this.groups) if (group.turn()) quiet = 0
      await new Promise(setImmediate)
    }
  }

  async pass(durationMs: number): Promise<void> {
    for (let leftMs = durationMs; leftMs > 0; leftMs -= STEP_MS) {
      await this.settle()
      for (const { broker } of this.groups) broker.clock.advance(Math.min(STEP_MS, leftMs))
      this.#test.mock.timers.tick(Math.min(STEP_MS, leftMs))
    }
    await this.settle()
  }
}
