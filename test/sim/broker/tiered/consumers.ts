/**
 * Consumer groups that fall behind the local log: one pulls, one pops, one speaks gRPC. Owns the
 * promises that each gets every message of a topic with a history, and can acknowledge it.
 */
import { ResponseCode } from '@ringledger/protocol'
import { popRetryTopicsOf } from '../../../../packages/broker/src/service/common/topics/pop-retry-topics.ts'
import { GrpcCode } from '../../../../packages/grpc/src/rocketmq/status.ts'
import type { SimClient } from '../../clients/client.ts'
import { ClientType, SimGrpcClient } from '../../clients/grpc-client.ts'
import { GrpcConsumer } from '../../clients/grpc-consumer.ts'
import { pop } from '../../clients/pop-consumer.ts'
import { consumerHeartbeat } from '../../clients/push-consumer.ts'
import { ensure } from '../../failure.ts'
import { QUEUE_IDS } from '../history.ts'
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
    const subscriber = { group: Group.PULL, topics: [topic] }
    reader.client.heartbeat = consumerHeartbeat(reader.client.name, subscriber)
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
    const fields = { consumerGroup: Group.POP, topic, invisibleTime: INVISIBLE_MS }
    let attempts = 0
    this.#repeat(client, async (count) => {
      const more = { maxMsgNums: count, order: isOrdered, attemptId: attempts++ }
      const { messages } = await pop(client.askAt(), { ...fields, ...more }, TIMEOUT_MS)
      const acks = messages.map(async (popped) => {
        const stored = popped.isRetry ? undefined : reader.identify(popped.message)
        if (stored && world.isBelowLog(stored)) world.count('poppedFromHistory')
        if (client.misbehaves(0.3)) return
        consumed.add(popped.name)
        const ack = await popped.ack()
        const isRejected = ack?.code === ResponseCode.NO_MESSAGE && stored !== undefined
        ensure(!isRejected || !world.log.isOwed(stored), `${stored?.name} cannot be acknowledged`)
      })
      await Promise.all(acks)
    })
  }

  #startReceiving(): void {
    const world = this.#world
    const { kept } = world.topics
    const consumer = { group: Group.GRPC, clientType: ClientType.SIMPLE }
    const client = new SimGrpcClient(world, 'slowReceiver', kept, consumer)
    const consumed = this.#expectAll(Group.GRPC)
    if (world.scenario.hasUsers) client.process.credentials = HISTORY_USER
    this.#repeat(client.process, async (batchSize) => {
      const queue = pick(world.random, client.queues)
      if (queue === undefined) return
      const address = client.addressOf(queue)
      const call = client.callAt(() => address)
      const grpc = new GrpcConsumer(call, Group.GRPC, kept)
      const wanted = { queue, batchSize, invisibleMs: INVISIBLE_MS, pollMs: 1_000 }
      const finished = []
      for (const message of (await grpc.receive(wanted)).messages) {
        const { messageId, queueId, queueOffset, deliveryAttempt } = message.systemProperties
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
        finished.push(message)
      }
      if (finished.length === 0) return
      if ((await grpc.ack(...finished)) === GrpcCode.OK) world.count('grpcHistoryAcks')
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
