/**
 * Name servers and broker groups on loopback sockets, whose every response a test can replace. The
 * brokers deduplicate like `store.once`, ignore outdated receipts like Apache's, and serve one
 * consumer group.
 */
import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import {
  type CommandInit,
  decodeCommand,
  defaultSubscriptionGroupConfig,
  encodeCommand,
  encodeHost,
  encodeMessage,
  forEachBatchElement,
  MessageParts,
  messageSize,
  parseProperties,
  RESPONSE_FLAG,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  type SubscriptionGroupConfig,
} from '@ringledger/protocol'

type Reply = Omit<CommandInit, 'opaque'>
/** `reset` precedes the request, and `lose` follows it. A buffer is written as it is. */
export type Fault = 'reset' | 'lose' | 'ignore' | Reply | Buffer | undefined

export interface FakeMessage {
  readonly id: string
  readonly body: Buffer
  readonly properties: Buffer
  readonly sysFlag: number
  readonly brokerName: string
  readonly queueId: number
  readonly offset: number
  deliveries: number
  popTime: number
  hiddenUntilMs: number
  attemptId: string | undefined
  isAcknowledged: boolean
  isDead: boolean
}

export class FakeServer {
  address = ''
  fault: (request: RemotingCommand) => Fault = () => undefined
  readonly sockets: Set<Socket> = new Set()
  readonly #server: Server

  constructor(serve: (request: RemotingCommand) => Reply) {
    this.#server = createServer((socket) => {
      let bytes = Buffer.alloc(0)
      this.sockets.add(socket.setNoDelay(true))
      socket.on('error', () => {}).on('close', () => this.sockets.delete(socket))
      socket.on('data', (chunk: Buffer) => {
        bytes = Buffer.concat([bytes, chunk])
        while (!socket.destroyed && bytes.length >= 4 && bytes.length >= 4 + bytes.readInt32BE()) {
          const request = decodeCommand(bytes.subarray(0, 4 + bytes.readInt32BE()))
          bytes = bytes.subarray(4 + bytes.readInt32BE())
          const fault = this.fault(request)
          if (fault === 'lose') serve(request)
          if (fault === 'lose' || fault === 'reset') socket.resetAndDestroy()
          else if (Buffer.isBuffer(fault)) socket.write(fault)
          else if (fault !== 'ignore') {
            const reply = fault ?? serve(request)
            socket.write(encodeCommand({ ...reply, opaque: request.opaque, flag: RESPONSE_FLAG }))
          }
        }
      })
    })
  }

  async start(): Promise<this> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    this.address = `127.0.0.1:${(this.#server.address() as AddressInfo).port}`
    return this
  }

  stop(): void {
    this.#server.close()
    for (const socket of this.sockets) socket.destroy()
  }
}

export class FakeGroup {
  readonly name: string
  readonly replicas: FakeServer[] = [0, 1].map(
    (at) => new FakeServer((request) => this.#serveAs(at, request)),
  )
  /** An index of `replicas`, or -1. */
  leader = 0
  /** The route lacks it, and names it as absent. */
  isDown = false
  writeQueues = 2
  /** By replica. */
  deduplicatesEach: boolean[] = [false, false]
  readonly #cluster: FakeCluster
  readonly #queues: FakeMessage[][] = [[], [], [], []]

  constructor(name: string, cluster: FakeCluster) {
    this.name = name
    this.#cluster = cluster
  }

  set fault(fault: FakeServer['fault']) {
    for (const replica of this.replicas) replica.fault = fault
  }

  #serveAs(replica: number, request: RemotingCommand): Reply {
    if (request.code === RequestCode.HEART_BEAT) {
      return { code: 0, ext: this.deduplicatesEach[replica] ? request.ext : {} }
    }
    if (replica === this.leader) return this.serve(request)
    return { code: ResponseCode.SERVICE_NOT_AVAILABLE, remark: 'NOT_LEADER' }
  }

  serve(request: RemotingCommand): Reply {
    const { code, ext, body } = request
    switch (code) {
      case RequestCode.GET_SUBSCRIPTIONGROUP_CONFIG:
        return { code: 0, body: Buffer.from(JSON.stringify(this.#cluster.config)) }
      case RequestCode.POP_MESSAGE:
        return this.#pop(ext)
      case RequestCode.BATCH_ACK_MESSAGE:
        for (const { q, so, pt, b } of JSON.parse(body.toString()).acks) {
          const bits = Buffer.from(b, 'base64')
          for (const [at, one] of (this.#queues[q] ?? []).slice(so, so + 1_024).entries()) {
            const isMeant = (((bits[at >> 3] ?? 0) >> (at & 7)) & 1) === 1
            if (isMeant && one.popTime === pt) one.isAcknowledged = true
          }
        }
        return { code: 0 }
      case RequestCode.CHANGE_MESSAGE_INVISIBLETIME:
        return this.#hide(ext)
      case RequestCode.CONSUMER_SEND_MSG_BACK:
        ;(this.#cluster.log[Number(ext.offset)] as FakeMessage).isDead = true
        return { code: 0 }
      case RequestCode.UNREGISTER_CLIENT:
        return { code: 0 }
      default:
        return this.#store(request)
    }
  }

  #store({ ext, body }: RemotingCommand): Reply {
    const queueId = Number(ext.e)
    const queue = this.#queues[queueId] as FakeMessage[]
    const parts: [Buffer, Buffer][] = ext.m === 'true' ? [] : [[body, Buffer.from(ext.i ?? '')]]
    if (ext.m === 'true') {
      forEachBatchElement(body, 0, body.length, (_flag, start, end, from, to) => {
        parts.push([body.subarray(start, end), body.subarray(from, to)])
      })
    }
    if (parts.some(([one]) => one.includes('illegal')))
      return { code: ResponseCode.MESSAGE_ILLEGAL }
    const ids = parts.map(([, text]) => parseProperties(text.toString()).get('UNIQ_KEY') ?? '')
    const known = queue.findIndex(({ id }) => id === ids[0])
    const isRepeated = known >= 0 && ids.every((id, at) => queue[known + at]?.id === id)
    if (isRepeated) return { code: 0, ext: { queueId, queueOffset: known } }
    if (queueId >= this.writeQueues) return { code: ResponseCode.NO_PERMISSION }
    const queueOffset = queue.length
    const mayDrop = ext.deduplicateEach && this.deduplicatesEach[this.leader]
    for (const [at, [body, properties]] of parts.entries()) {
      if (mayDrop && queue.some(({ id }) => id === ids[at])) continue
      const message = {
        ...{ id: ids[at] as string, body, properties, sysFlag: Number(ext.f) },
        ...{ brokerName: this.name, queueId, offset: queue.length, deliveries: 0, popTime: 0 },
        ...{ hiddenUntilMs: 0, attemptId: undefined, isAcknowledged: false, isDead: false },
      }
      queue.push(message)
      this.#cluster.log.push(message)
    }
    const places = ids.map((id) => `${queueId}:${queue.findLastIndex((one) => one.id === id)}`)
    const queueOffsets = queue.length - queueOffset < ids.length ? places.join() : undefined
    return { code: 0, ext: { queueId, queueOffset, queueOffsets } }
  }

  #pop({ order, attemptId, maxMsgNums, invisibleTime }: RemotingCommand['ext']): Reply {
    const isVisible = (one: FakeMessage): boolean =>
      one.hiddenUntilMs <= performance.now() || (order === 'true' && one.attemptId === attemptId)
    const candidates = this.#queues.map((queue) => {
      const open = queue.filter((one) => !one.isAcknowledged)
      return order === 'true' && !open.every(isVisible) ? [] : open.filter(isVisible)
    })
    const [first] = candidates.flat()
    if (first === undefined) return { code: ResponseCode.POLLING_TIMEOUT }
    const { queueId, offset } = first
    const messages = (candidates[queueId] as FakeMessage[]).slice(0, Number(maxMsgNums))
    const popTime = ++this.#cluster.popTime
    const hiddenUntilMs = performance.now() + Number(invisibleTime)
    for (const one of messages) {
      if (attemptId === undefined || one.attemptId !== attemptId) one.deliveries += 1
      Object.assign(one, { popTime, hiddenUntilMs, attemptId })
    }
    const ext = {
      ...{ popTime, invisibleTime, reviveQid: order === 'true' ? 999 : 0 },
      restNum: candidates.flat().length - messages.length,
      startOffsetInfo: `0 ${queueId} ${offset}`,
      msgOffsetInfo: `0 ${queueId} ${messages.map((one) => one.offset)}`,
    }
    return { code: 0, ext, body: Buffer.concat(messages.map((one) => this.#bytesOf(one))) }
  }

  #hide({
    queueId,
    offset,
    extraInfo = '',
    invisibleTime,
    suspend,
  }: RemotingCommand['ext']): Reply {
    const message = this.#queues[Number(queueId)]?.[Number(offset)] as FakeMessage
    const [, given, , reviveQid] = extraInfo.split(' ').map(Number)
    const popTime = reviveQid === 999 ? (given as number) : ++this.#cluster.popTime
    if (message.popTime === given) {
      Object.assign(message, { popTime, hiddenUntilMs: performance.now() + Number(invisibleTime) })
      if (suspend === 'true') message.deliveries -= 1
    }
    return { code: 0, ext: { popTime, invisibleTime, reviveQid } }
  }

  #bytesOf(message: FakeMessage): Buffer {
    const { body, properties, queueId, sysFlag } = message
    const host = encodeHost('127.0.0.1', 1)
    const parts = Object.assign(new MessageParts(), {
      ...{ body, bodyEnd: body.length, properties, propertiesEnd: properties.length },
      ...{
        topic: Buffer.from('t'),
        topicEnd: 1,
        queueId,
        sysFlag,
        bornHost: host,
        storeHost: host,
      },
      ...{ queueOffset: message.offset, physicalOffset: this.#cluster.log.indexOf(message) },
      reconsumeTimes: Math.max(0, message.deliveries - 1),
    })
    const bytes = Buffer.alloc(messageSize(parts))
    encodeMessage(bytes, 0, parts)
    return bytes
  }
}

export class FakeCluster {
  readonly groups: FakeGroup[]
  readonly nameServers: FakeServer[] = [0, 1].map(() => new FakeServer(() => this.#route()))
  /** All stored messages, in the order of their arrival. */
  readonly log: FakeMessage[] = []
  readonly config: SubscriptionGroupConfig = {
    ...defaultSubscriptionGroupConfig('g'),
    groupRetryPolicy: { type: 'CUSTOMIZED', customizedRetryPolicy: { next: [1] } },
  }
  popTime = 0

  constructor(groupCount = 1) {
    this.groups = Array.from({ length: groupCount }, (_, at) => new FakeGroup(`broker-${at}`, this))
  }

  get servers(): FakeServer[] {
    return this.nameServers.concat(this.groups.flatMap(({ replicas }) => replicas))
  }

  /** Resolves with the addresses of the name servers. */
  async start(): Promise<string[]> {
    await Promise.all(this.servers.map((server) => server.start()))
    return this.nameServers.map(({ address }) => address)
  }

  stop(): void {
    for (const server of this.servers) server.stop()
  }

  #route(): Reply {
    const up = this.groups.filter(({ isDown }) => !isDown).reverse()
    const route = {
      brokerDatas: up.map(({ name, replicas, leader }) => {
        return { brokerName: name, brokerAddrs: { 0: replicas[leader]?.address } }
      }),
      queueDatas: up.map(({ name, writeQueues }) => {
        return { brokerName: name, perm: 6, readQueueNums: 4, writeQueueNums: writeQueues }
      }),
    }
    const down = this.groups.filter(({ isDown }) => isDown)
    const absentBrokers = down.map(({ name, writeQueues }) => `${name}:${writeQueues}`).join(';')
    return { code: 0, ext: { absentBrokers }, body: Buffer.from(JSON.stringify(route)) }
  }
}
