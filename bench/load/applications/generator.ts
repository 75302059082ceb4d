/**
 * Imitates the applications of Flow.java. Java's clients take several times the broker's CPU time,
 * so on one host only this generator can keep a leader busy. Invariant: it has Flow.java's limits
 * and pace, so that the two can be compared.
 */
import { randomBetween, seededRandom } from '@ringledger/base'
import { routeOf } from '../../../test/harness/name-server.ts'
import { QUEUES } from '../../scenarios/cluster/measure-send.ts'
import { checkStatus, consume } from '../flow/consumer-group.ts'
import { openGrpcClient } from '../grpc-client.ts'
import type { KindBroker } from '../kinds/broker.ts'
import { sendRequest } from '../kinds/grpc-sends.ts'
import { openProducer, type Subscribed } from '../kinds/receives.ts'
import { kindTemplate } from '../kinds/remoting-sends.ts'
import { SEND_KINDS } from '../kinds/send-kinds.ts'
import type { Applications, Counts, Pace, Protocol } from './applications.ts'

const MAX_SENDS_IN_FLIGHT = 256
const MAX_UNCONSUMED = 2_048
const LIMIT_MS = 60_000
/** One for each address of a route with three replicas. */
const GRPC_PRODUCERS = 3

interface Producer {
  send(): void
  close(): void
}

interface SendListener {
  onSent(): void
  onError(error: unknown): void
}

export async function startGenerator(
  broker: KindBroker,
  protocol: Protocol,
  { topics, readers }: Subscribed,
): Promise<Applications> {
  const isGrpc = protocol === 'grpc'
  const route = await routeOf(broker.nameServer, topics[0] as string, broker.brokerName)
  const address = isGrpc ? broker.address : (route['0'] as string)
  const tally = new Tally(readers.length, isGrpc)
  const open = isGrpc ? openGrpcProducer : openRemotingProducer
  const producer = await open({ ...broker, address }, topics, tally)
  const kind = isGrpc ? 'grpc' : 'pull'
  const stops = readers.map((reader) => consume({ ...reader, address, kind, consumers: 1 }, tally))
  return {
    run: (seconds, pace) => tally.run(producer, seconds, pace),
    stop: async () => {
      for (const stop of stops) stop()
      producer.close()
    },
  }
}

class Tally {
  readonly #groups: number
  readonly #awaitsAcknowledgements: boolean
  #count = noCounts()
  #failure: unknown
  #advance = (): void => {}

  constructor(groups: number, awaitsAcknowledgements: boolean) {
    this.#groups = groups
    this.#awaitsAcknowledgements = awaitsAcknowledgements
  }

  onSent(): void {
    this.#count.sent++
    this.#advance()
  }

  onMessage(): void {
    this.#count.consumed++
    this.#advance()
  }

  onReceive(): void {
    this.#count.receives++
  }

  onAcknowledged(messages: number): boolean {
    this.#count.acknowledged += messages
    return true
  }

  onError(error: unknown): void {
    this.#failure ??= error
  }

  async run(producer: Producer, seconds: number, pace: Pace): Promise<Counts> {
    const count = noCounts()
    const startMs = performance.now()
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    let due = 0
    this.#count = count
    this.#advance = () => {
      for (; count.started < due && this.#maySend(pace); count.started++) producer.send()
    }
    const tick = (): void => {
      const elapsedMs = performance.now() - startMs
      const isOver = elapsedMs >= seconds * 1000 && count.started > 0
      due = isOver ? 0 : pace.perSecond ? (elapsedMs * pace.perSecond) / 1000 : Infinity
      this.#advance()
      const isAcknowledged = !this.#awaitsAcknowledgements || count.acknowledged === count.consumed
      if (this.#failure !== undefined) reject(this.#failure)
      else if (isOver && this.#isDelivered() && isAcknowledged) resolve()
      else if (elapsedMs > seconds * 1000 + LIMIT_MS) {
        reject(new Error(`deliveries are missing or repeated: ${JSON.stringify(count)}`))
      }
    }
    const timer = setInterval(tick, 1)
    await promise.finally(() => clearInterval(timer))
    const { sent, consumed, receives } = count
    const messages = consumed || sent
    const messagesPerSecond = (1000 * messages) / (performance.now() - startMs)
    return { sent, messages, messagesPerSecond, receives, failed: count.started - sent }
  }

  #maySend({ burstMessages }: Pace): boolean {
    const { started, sent, consumed } = this.#count
    if (burstMessages && started % burstMessages === 0) return this.#isDelivered()
    const unconsumed = started * this.#groups - consumed
    return started - sent < MAX_SENDS_IN_FLIGHT && unconsumed <= MAX_UNCONSUMED * this.#groups
  }

  #isDelivered(): boolean {
    const { started, sent, consumed } = this.#count
    return sent === started && consumed === started * this.#groups
  }
}

function noCounts() {
  return { started: 0, sent: 0, consumed: 0, acknowledged: 0, receives: 0 }
}

async function openGrpcProducer(
  broker: KindBroker,
  topics: readonly string[],
  listener: SendListener,
): Promise<Producer> {
  const application = { ...broker, topic: topics[0] as string, topics }
  const clients = await Promise.all(
    Array.from({ length: GRPC_PRODUCERS }, (_, at) => openGrpcClient(application, at)),
  )
  const random = seededRandom(1)
  const onResponse = (response: Buffer): void => {
    checkStatus('SendMessage', response)
    listener.onSent()
  }
  const onError = (error: unknown): void => listener.onError(error)
  let sends = 0
  return {
    send: () => {
      const topic = topics[randomBetween(random, 0, topics.length)] as string
      const request = sendRequest(topic, SEND_KINDS.ordinary)
      clients[sends++ % GRPC_PRODUCERS]
        ?.call('SendMessage', request)
        .then(onResponse)
        .catch(onError)
    },
    close: () => {
      for (const client of clients) client.close()
    },
  }
}

async function openRemotingProducer(
  broker: KindBroker,
  topics: readonly string[],
  listener: SendListener,
): Promise<Producer> {
  const templates = topics.flatMap((topic) =>
    Array.from({ length: QUEUES }, (_, queueId) =>
      kindTemplate(topic, SEND_KINDS.ordinary, queueId, broker.access?.credentials),
    ),
  )
  const onError = (error: unknown): void => listener.onError(error)
  const connection = await openProducer(broker, templates, onError, () => listener.onSent())
  let sends = 0
  return { send: () => connection.send(sends++), close: () => connection.close() }
}
