/**
 * A seeded sequence of calls. It is played against each server separately, and gives a list of
 * observations that is the same for all of them where they behave alike.
 */
import { type Random, seededRandom } from '@ringledger/base'
import { type Proto, proto } from '../../../packages/grpc/src/rocketmq/schema.ts'
import { CASES, endTransaction, receive, send, Type, withReceipt } from './calls.ts'
import { messagesIn, type Result, type Side, type Topic } from './side.ts'

export interface Observation {
  readonly what: string
  readonly outcome: string
  readonly text: string
}

const CASES_A_ROUND = 30
const SENDS_A_ROUND = 24
const DELIVERY_LIMIT_MS = 10_000
const POLL_MS = 20
/** The first two have the same hash. */
const TAGS = ['Aa', 'BB', 'C', '']
const WANTED_TAGS = ['Aa', 'C']
const CONSUMED = ['Normal', 'Tagged', 'Fifo', 'Paid'] as const
const ROLLBACK = 2

type Message = Proto<'Message'>

export class Rounds {
  readonly observations: Observation[] = []
  readonly #side: Side
  readonly #seed: number
  readonly #random: Random
  #lastId = 0

  constructor(side: Side, seed: number) {
    this.#side = side
    this.#seed = seed
    this.#random = seededRandom(seed)
  }

  /** A new consumer group begins with what comes after its first receive. */
  async begin(): Promise<void> {
    for (const topic of CONSUMED) {
      for (const name of this.#side.brokerNames) await receive(this.#side, topic, {}, name)
    }
  }

  async play(): Promise<void> {
    await this.#side.heartbeats()
    for (let count = 0; count < CASES_A_ROUND; count++) {
      const [what, run] = this.#pick(Object.entries(CASES))
      this.#note(what, await run(this.#side))
    }
    const due = { Normal: 0, Tagged: 0, Fifo: 0, Paid: 0 }
    for (let count = 0; count < SENDS_A_ROUND; count++) {
      const topic = this.#pick(CONSUMED)
      if (await this.#send(topic)) due[topic] += 1
    }
    for (const topic of CONSUMED) await this.#consume(topic, due[topic])
  }

  /** Whether the consumer is to get the message. */
  async #send(topic: Topic): Promise<boolean> {
    this.#lastId += 1
    const messageId = `M${String(this.#lastId).padStart(8, '0')}`
    const tag = this.#pick(TAGS)
    const keys = this.#pick([[], ['one'], ['one', 'größe']])
    const traceContext = this.#pick(['', 'trace'])
    const fifo = { messageType: Type.FIFO, messageGroup: this.#pick(['a', 'order-17', 'order-18']) }
    const kind = topic === 'Paid' ? { messageType: Type.TRANSACTION } : topic === 'Fifo' ? fifo : {}
    const userProperties = this.#pick([[], [{ name: 'colour', value: 'red' }]])
    const body = Buffer.alloc(this.#pick([1, 100, 5_000]), messageId)
    const system = { messageId, tag, keys, traceContext, ...kind }
    const sent = await send(this.#side, topic, system, { userProperties, body })
    this.#note(`send to ${topic}`, sent)
    if (sent.messages.length === 0) return false
    if (topic !== 'Paid') return topic !== 'Tagged' || WANTED_TAGS.includes(tag)
    const [entry] = proto.decode('SendMessageResponse', sent.messages[0] as Buffer).entries
    const resolution = this.#pick([1, ROLLBACK])
    const end = { messageId, transactionId: entry?.transactionId, resolution }
    this.#note('end of a transaction', await endTransaction(this.#side, end))
    return resolution !== ROLLBACK
  }

  /** How many receives that takes is up to the server, and not compared. */
  async #consume(topic: Topic, due: number): Promise<void> {
    const side = this.#side
    const expression = topic === 'Tagged' ? WANTED_TAGS.join(' || ') : '*'
    const wanted = { filterExpression: { type: 1, expression }, longPollingTimeout: POLL_MS }
    const got: { message: Message; observations: Observation[] }[] = []
    const endMs = performance.now() + DELIVERY_LIMIT_MS
    do {
      for (const name of side.brokerNames) {
        for (const message of messagesIn(await receive(side, topic, wanted, name))) {
          got.push({ message, observations: await this.#finish(topic, message) })
        }
      }
    } while (got.length < due && performance.now() < endMs)
    // Only a message group has an order, which a stable sort keeps.
    const keyOf = ({ systemProperties: { messageGroup, messageId } }: Message): string =>
      messageGroup || messageId
    got.sort((left, right) => keyOf(left.message).localeCompare(keyOf(right.message)))
    const outcome = got.map(({ message }) => message.systemProperties.messageId).join()
    this.observations.push({ what: `deliveries of ${topic}`, outcome, text: '' })
    this.observations.push(...got.flatMap(({ observations }) => observations))
  }

  /** By the message's id, since servers deliver in different orders. */
  async #finish(topic: Topic, message: Message): Promise<Observation[]> {
    const { messageId } = message.systemProperties
    let { receiptHandle } = message.systemProperties
    const random = seededRandom(this.#seed + Number(messageId.slice(1)))
    const observations = [{ what: `message of ${topic}`, outcome: contentOf(message), text: '' }]
    const call = async (what: string, method: Parameters<typeof withReceipt>[2]) => {
      const result = await withReceipt(this.#side, topic, method, { messageId, receiptHandle })
      observations.push({ what, outcome: result.code, text: result.text })
      if (result.messages[0] !== undefined) return result.messages[0]
      throw new Error(`${this.#side.name}: ${what} got no response: ${result.code} ${result.text}`)
    }
    if (random() < 0.3) {
      const response = await call('new duration', 'ChangeInvisibleDuration')
      receiptHandle = proto.decode('ChangeInvisibleDurationResponse', response).receiptHandle
    }
    if (topic !== 'Fifo' && random() < 0.1)
      await call('dead letter', 'ForwardMessageToDeadLetterQueue')
    else await call('acknowledgement', 'AckMessage')
    if (topic !== 'Fifo' && random() < 0.2) await call('second acknowledgement', 'AckMessage')
    return observations
  }

  #note(what: string, { code, text }: Result): void {
    this.observations.push({ what, outcome: code, text })
  }

  #pick<Value>(values: readonly Value[]): Value {
    return values[Math.floor(this.#random() * values.length)] as Value
  }
}

function contentOf({ body, userProperties, systemProperties }: Message): string {
  const { tag, keys, messageType, messageGroup, traceContext, deliveryAttempt } = systemProperties
  const own = userProperties.find(({ name }) => name === 'colour')
  const system = [tag, keys, messageType, messageGroup, traceContext, deliveryAttempt]
  return JSON.stringify([body.length, body.toString('utf8', 0, 20), own?.value, ...system])
}
