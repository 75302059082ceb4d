/**
 * A client whose topics and light queues have names that file systems confuse or reject. Owns the
 * promise that every replica has each acknowledged message in its own queues, also after a topic
 * with a similar name was deleted.
 */
import {
  formatProperties,
  LIGHT_TOPIC_PREFIX,
  PropertyName,
  parseOffsetMessageId,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import type { BrokerStore } from '../../../../packages/store/src/store/broker-store.ts'
import { SimClient } from '../../clients/client.ts'
import { ensure } from '../../failure.ts'
import type { Environment, Model } from '../environment.ts'
import { PASSING } from '../history.ts'
import { plainSend } from '../operator.ts'
import { ADMIN, pick } from '../settings.ts'

/** Deleted again and again, so nothing is promised for their messages. */
const DELETED = [`${PASSING}ORDERS`, `${PASSING}A|B`]
const TOPICS = [`${PASSING}orders`, `${PASSING}Orders`, `${PASSING}a|b`, ...DELETED]
const LIGHT_QUEUES = ['q', 'Q', 'q.', 'a:*?', '\u00e9', 'e\u0301', '|'.repeat(243)].map(
  (name) => LIGHT_TOPIC_PREFIX + PASSING + name,
)

export class AwkwardNames implements Model {
  readonly #world: Environment
  readonly #client: SimClient
  /** The names of each acknowledged message's queues, by its physical offset. */
  readonly #acknowledged = new Map<number, readonly string[]>()
  #isWorking = true

  constructor(world: Environment) {
    this.#world = world
    this.#client = new SimClient(world, 'awkwardNames')
    if (world.scenario.hasUsers) this.#client.credentials = ADMIN
    this.#client.run(async () => {
      while (world.phase === 'trouble') await this.#step()
      this.#isWorking = false
    })
  }

  missing(): string | undefined {
    return this.#isWorking ? 'the client with awkward names gets no last response' : undefined
  }

  check(replica: string, { queues, logFirstPosition }: BrokerStore): void {
    for (const name of [...TOPICS, ...LIGHT_QUEUES].filter((one) => !DELETED.includes(one))) {
      const stored: number[] = []
      queues.read(name, 0, queues.minOffset(name, 0), 1e9, (_, at) => stored.push(at) > 0)
      for (const [position, names] of this.#acknowledged) {
        if (position < logFirstPosition) continue
        const isOwn = names.includes(name)
        ensure(
          stored.includes(position) === isOwn,
          `${name} on ${replica} ${isOwn ? 'lacks its' : 'has a foreign'} message at ${position}`,
        )
      }
    }
  }

  async #step(): Promise<void> {
    const { random } = this.#world
    const topic = pick(random, TOPICS)
    if (DELETED.includes(topic) && random() < 0.3) {
      await this.#client.ask({ code: RequestCode.DELETE_TOPIC_IN_BROKER, ext: { topic } }, topic)
    } else await this.#send(topic, random() < 0.6 ? [pick(random, LIGHT_QUEUES)] : [])
    await this.#client.pause(40)
  }

  async #send(topic: string, lightQueues: readonly string[]): Promise<void> {
    const properties = new Map(lightQueues.map((name) => [PropertyName.INNER_MULTI_DISPATCH, name]))
    const request = plainSend(topic, 'awkward', { c: 'TBW102', i: formatProperties(properties) })
    const response = await this.#client.ask(request, topic)
    if (response?.code !== ResponseCode.SUCCESS) return
    const { physicalOffset } = parseOffsetMessageId(response.ext.msgId as string)
    this.#acknowledged.set(physicalOffset, [topic, ...lightQueues])
    this.#world.count('awkwardSends')
  }
}
