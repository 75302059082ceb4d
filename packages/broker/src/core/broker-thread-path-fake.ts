/**
 * The broker thread's send path, for tests: frames go through its handlers, and their appends
 * through the appender of a `SendWorld`, whose fast path is not used.
 */
import { encodeHost, type RemotingCommand, RequestCode } from '@ringledger/protocol'
import { TestBroker } from '../service/broker-agent-fake.ts'
import type { AppendResult } from '../shared/core-port-api.ts'
import { SendWorld, TOPICS } from './bulk-world-fake.ts'
import { PendingKind } from './pending-sends.ts'

export interface BrokerThreadPathOptions {
  readonly isPlain?: boolean
  readonly enableLmq?: boolean
  /** Of the broker, and of all clients. */
  readonly address?: string
}

export class BrokerThreadPath {
  readonly broker: TestBroker
  /** Gets the entries. */
  readonly log: SendWorld
  readonly #address: string

  constructor({
    isPlain = false,
    enableLmq = false,
    address = '127.0.0.1',
  }: BrokerThreadPathOptions = {}) {
    this.#address = address
    this.broker = new TestBroker({
      brokerIP1: address,
      maxMessageSize: 16_384,
      enableLmq,
      enableMultiDispatch: enableLmq,
    }).lead()
    const { broker } = this
    for (const [number, topic] of TOPICS.entries()) {
      this.createTopic(topic, 4 + number, number === 1 ? 4 : 6)
    }
    this.log = this.world(isPlain)
    const appendRecord = broker.port.append.bind(broker.port)
    broker.port.append = (slot, message, onDone) => {
      // Records, such as that of a new topic, stay in the broker's own log.
      if (slot < 0) return appendRecord(slot, message, onDone)
      this.#append(slot, message, (results) => onDone(results[0] as AppendResult))
      return true
    }
    broker.port.appendBatch = (slot, messages, onDone) => {
      this.#append(slot, messages, onDone)
      return true
    }
  }

  /** A world that knows the broker's topics and addresses. */
  world(isPlain: boolean): SendWorld {
    const { storeHost, clock, settings } = this.broker
    const { brokerName, enableLmq: hasLightQueues } = settings
    const hostOf = (id: number): Buffer => encodeHost(this.#address, 40_000 + id)
    const world = new SendWorld({
      nowMs: clock.wallMs(),
      storeHost,
      brokerName,
      isPlain,
      hasLightQueues,
      hostOf,
    })
    this.tellTopics(world)
    return world
  }

  createTopic(topic: string, queues: number, perm = 6): void {
    const counts = { readQueueNums: '4', writeQueueNums: String(queues) }
    const ext = { topic, ...counts, perm: String(perm), topicFilterType: 'SINGLE_TAG' }
    this.broker.request({ code: RequestCode.UPDATE_AND_CREATE_TOPIC, ext })
  }

  /** Publishes the topics, as the broker thread does to the core thread. */
  tellTopics(world: SendWorld): void {
    for (const topic of this.broker.port.published.values()) world.publish(topic)
  }

  /** Returns the responses to a frame. */
  receive(connectionId: number, frame: Buffer): RemotingCommand[] {
    const { broker } = this
    if (!broker.agent.context.connections.has(connectionId)) {
      broker.connect(connectionId, this.#address)
    }
    broker.deliver(frame, connectionId)
    broker.run()
    return broker.frames().map(({ command }) => command)
  }

  close(): void {
    this.broker.close()
  }

  /** Every message commits at once. */
  #append(
    slot: number,
    messages: Buffer,
    onDone: (results: readonly AppendResult[]) => void,
  ): void {
    const { appender } = this.log
    const { pending } = appender
    const first = pending.nextAt
    if (appender.appendAll(0, slot, messages, 0, messages.length) < 0) {
      this.broker.port.deliver(() => onDone([{ ok: false, code: 'TOO_LARGE' }]))
      return
    }
    const results: AppendResult[] = []
    for (let at = first; at !== pending.nextAt; at = (at + 1) % pending.capacity) {
      results.push({
        ok: true,
        physicalOffset: pending.physicalOffset[at] as number,
        queueOffset: pending.queueOffset[at] as number,
        storeTimestampMs: pending.storeTimestampMs[at] as number,
        endPosition: pending.endPosition[at] as number,
      })
    }
    // Counted back by the caller's commit: nobody else waits for them.
    for (let at = first; at !== pending.nextAt; at = (at + 1) % pending.capacity) {
      pending.kind[at] = PendingKind.ONE_WAY
    }
    this.log.commit()
    this.broker.port.deliver(() => onDone(results))
  }
}
