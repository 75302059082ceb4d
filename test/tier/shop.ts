/**
 * A producer and a pull consumer that sign their requests and outlive every broker. Like the Java
 * client, the consumer keeps its offset in memory and moves only where a response says.
 */
import { type Credentials, RequestCode, ResponseCode } from '@ringledger/protocol'
import { BROKER_NAME } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { leaderOf } from '../harness/name-server.ts'
import { pullRequest } from '../harness/pull-request.ts'
import { type Requester, withClient } from '../harness/queue-reads.ts'
import { messagesIn } from '../load/read-topic.ts'

export const QUEUE = { topic: 'Orders', queueId: 0 }
export const GROUP = 'shop-group'
const TIMEOUT_MS = 5_000
const PAUSE_MS = 20
const BURST = 8

/** The first word of the body is the name. */
export function sendRequest(name: string, properties = '') {
  const ext = { a: 'P', b: QUEUE.topic, c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0' }
  const body = Buffer.from(`${name} `.padEnd(2_000, '.'))
  return { code: RequestCode.SEND_MESSAGE_V2, ext: { ...ext, i: properties }, body }
}

export function namesIn(messages: Buffer): string[] {
  return messagesIn(messages).map((message) => String(message?.body).split(' ', 1)[0] as string)
}

export class Shop {
  /** With the monotonic time of the acknowledgement. */
  readonly sent: { name: string; atMs: number }[] = []
  readonly received: Set<string> = new Set()
  committedOffset = 0
  isProducing = true
  readonly #loops: Promise<unknown>
  #isRunning = true
  #count = 0
  #offset = 0

  constructor(nameServer: string, credentials: Credentials) {
    const keep = (step: (client: Requester) => Promise<void>): Promise<true> => {
      const next = async (): Promise<true | undefined> => {
        if (!this.#isRunning) return true
        const leader = await leaderOf(nameServer, BROKER_NAME)
        if (leader !== undefined) await withClient(leader, step, { credentials })
        return undefined
      }
      return eventually(next, {
        what: 'the end',
        pauseMs: PAUSE_MS,
        limitMs: Number.POSITIVE_INFINITY,
      })
    }
    this.#loops = Promise.all([keep((one) => this.#send(one)), keep((one) => this.#pull(one))])
  }

  async stop(): Promise<void> {
    this.#isRunning = false
    await this.#loops
  }

  async #send(client: Requester): Promise<void> {
    for (let left = BURST; left > 0 && this.isProducing; left--) await this.#sendOne(client)
  }

  async #sendOne(client: Requester): Promise<void> {
    const name = `order-${this.#count++}`
    const { code, remark } = await client.request(sendRequest(name), TIMEOUT_MS)
    if (code !== ResponseCode.SUCCESS) throw new Error(remark)
    this.sent.push({ name, atMs: performance.now() })
  }

  async #pull(client: Requester): Promise<void> {
    const place = { ...QUEUE, group: GROUP, queueOffset: this.#offset, maxMessages: 32 }
    const { code, ext, body, remark } = await client.request(pullRequest(place), TIMEOUT_MS)
    if (ext.nextBeginOffset === undefined) throw new Error(remark)
    this.#offset = Number(ext.nextBeginOffset)
    if (code !== ResponseCode.SUCCESS) return
    for (const name of namesIn(body)) this.received.add(name)
    const commit = { consumerGroup: GROUP, topic: QUEUE.topic, queueId: '0' }
    const response = await client.request(
      {
        code: RequestCode.UPDATE_CONSUMER_OFFSET,
        ext: { ...commit, commitOffset: ext.nextBeginOffset },
      },
      TIMEOUT_MS,
    )
    if (response.code !== ResponseCode.SUCCESS) throw new Error(response.remark)
    this.committedOffset = this.#offset
  }
}
