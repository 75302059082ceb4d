/**
 * Consumer groups that fall behind the local log: one pulls, one pops, one speaks gRPC. Owns the
 * promises that each gets every message of a topic with a history, and can acknowledge it.
 */
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { popRetryTopicsOf } from '../../../../packages/broker/src/service/common/topics/pop-retry-topics.ts'
import * as pop from '../../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { framed } from '../../../../packages/broker/src/shared/grpc/schema.ts'
import { GrpcCode } from '../../../../packages/broker/src/shared/grpc/status.ts'
import { ensure } from '../../failure.ts'
import type { SimClient } from '../client.ts'
import { ClientType, SimGrpcClient } from '../cluster/grpc-client.ts'
import { nameOf, QUEUE_IDS } from '../history.ts'
import { pick } from '../settings.ts'
import { Group, HISTORY_USER } from './names.ts'
import { HistoryReader, TIMEOUT_MS } from './reader.ts'
import type { TieredWorld } from './world.ts'

const INVISIBLE_MS = 1_500
const COMMIT_WITH_SUBSCRIPTION = 5

export class LaggingConsumers {
  readonly #world: TieredWorld
  readonly #problems: (() => string | undefined)[] = []

  constructor(world: TieredWorld) {
    this.#world = world
    const { pops, receives } = world.scenario.tiering!
    this.#startPulling()
    if (pops !== 'never') this.#startPopping(pops === 'ordered')
    if (receives) this.#startReceiving()
  }

  missing(): string | undefined {
    return this.#problems.map((problem) => problem()).find(Boolean)
  }

  /** Slower than the producer while the faults last. */
  #repeat(client: SimClient, round: (count: number) => Promise<void>): void {
    const world = this.#world
    client.run(async () => {
      while (world.phase !== 'idle') {
        await round(world.phase === 'trouble' ? 2 : 16)
        await client.pause(world.phase === 'trouble' ? 500 : 100)
      }
    })
  }

  #startPulling(): void {
    const world = this.#world
    const { kept: topic } = world.topics
    const reader = new HistoryReader(world, world.newClient('slowPuller'))
    const subscriptionDataSet = [{ topic, subString: '*', subVersion: 0 }]
    const consumer = {
      groupName: Group.PULL,
      consumeType: 'CONSUME_PASSIVELY',
      subscriptionDataSet,
    }
    const consumerDataSet = [{ ...consumer, messageModel: 'CLUSTERING' }]
    const body = { clientID: reader.client.name, consumerDataSet }
    reader.client.heartbeat = { code: RequestCode.HEART_BEAT, body }
    for (const queueId of QUEUE_IDS) {
      let offset = 0
      this.#repeat(reader.client, async (maxMsgNums) => {
        const more = { maxMsgNums, sysFlag: COMMIT_WITH_SUBSCRIPTION, commitOffset: offset }
        offset = (await reader.pull(world.anyNode(), topic, queueId, offset, more)) ?? offset
      })
      this.#problems.push(() => {
        const end = world.log.endOffsetOf(topic, queueId)
        return offset < end ? `laggard stays at offset ${offset} of ${end}` : undefined
      })
    }
  }

  #startPopping(isOrdered: boolean): void {
    const world = this.#world
    const { kept: topic } = world.topics
    const reader = new HistoryReader(world, world.newClient('slowPopper'))
    const { client } = reader
    const consumed = this.#expectAll(Group.POP)
    const fields = { consumerGroup: Group.POP, topic, invisibleTime: `${INVISIBLE_MS}` }
    let attempts = 0
    this.#repeat(client, async (count) => {
      const more = { maxMsgNums: `${count}`, order: `${isOrdered}`, attemptId: `${attempts++}` }
      const request = { ...pop.popRequest({ ...fields, ...more }), timeoutMs: TIMEOUT_MS }
      const response = await client.ask(request)
      if (response?.code !== ResponseCode.SUCCESS) return
      const acks = pop.poppedIn(response, topic).map(async (popped) => {
        const stored = popped.topic === topic ? reader.identify(popped.message) : undefined
        if (stored && world.isBelowLog(stored)) world.count('poppedFromHistory')
        if (client.misbehaves(0.3)) return
        consumed.add(nameOf(popped.message))
        const ack = await client.ask(ackOf(popped, Group.POP), nameOf(popped.message))
        const isRejected = ack?.code === ResponseCode.NO_MESSAGE && stored !== undefined
        ensure(!isRejected || !world.log.isOwed(stored), `${stored?.name} cannot be acknowledged`)
      })
      await Promise.all(acks)
    })
  }

  #startReceiving(): void {
    const world = this.#world
    const { kept } = world.topics
    const names = { group: { name: Group.GRPC }, topic: { name: kept } }
    const consumer = { group: Group.GRPC, clientType: ClientType.SIMPLE }
    const client = new SimGrpcClient(world, 'slowReceiver', kept, consumer)
    const consumed = this.#expectAll(Group.GRPC)
    if (world.scenario.hasUsers) client.process.credentials = HISTORY_USER
    this.#repeat(client.process, async (batchSize) => {
      const messageQueue = pick(world.random, client.queues)
      if (messageQueue === undefined) return
      const address = client.addressOf(messageQueue)
      const times = { invisibleDuration: INVISIBLE_MS, longPollingTimeout: 1_000 }
      const request = framed('ReceiveMessageRequest', {
        ...names,
        ...times,
        messageQueue,
        batchSize,
      })
      const responses = await client.call(
        address,
        'ReceiveMessage',
        request,
        'ReceiveMessageResponse',
      )
      const entries = []
      for (const message of responses.flatMap((response) => response.message ?? [])) {
        const { messageId, receiptHandle, queueId, queueOffset, deliveryAttempt } =
          message.systemProperties
        // A retry counts no attempt if the broker knows that the first delivery has failed.
        const stored = [
          ...(deliveryAttempt > 1 ? [] : [kept]),
          ...popRetryTopicsOf(kept, Group.GRPC),
        ]
          .map((topic) => world.log.between(topic, queueId, queueOffset, queueOffset + 1)[0])
          .find((one) => one?.name === messageId && one.message.body.equals(message.body))
        ensure(stored !== undefined, `gRPC delivers ${messageId} at offset ${queueOffset}`)
        if (world.isBelowLog(stored)) world.count('receivedFromHistory')
        if (client.process.misbehaves(0.3)) continue
        consumed.add(messageId)
        entries.push({ messageId, receiptHandle })
      }
      if (entries.length === 0) return
      const ack = framed('AckMessageRequest', { ...names, entries })
      const [response] = await client.call(address, 'AckMessage', ack, 'Response')
      if (response?.status.code === GrpcCode.OK) world.count('grpcHistoryAcks')
    })
  }

  /** Returns the set for the names of the messages that the consumer group has processed. */
  #expectAll(group: string): Set<string> {
    const { log, topics } = this.#world
    const consumed = new Set<string>()
    this.#problems.push(() => {
      const lost = log
        .lifeOf(topics.kept)
        .queues.flat()
        .find((stored) => !consumed.has(stored.name) && log.isOwedTo(stored, group))
      return lost && `${lost.name} is in the history, but never reaches ${group}`
    })
    return consumed
  }
}

export function ackOf(popped: pop.Popped, group: string) {
  const topic = popped.topic.replace('%RETRY%G', `%RETRY%${group}`)
  return pop.ackRequest({ ...popped, topic }, group)
}
