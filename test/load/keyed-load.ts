/**
 * Keyed producers and a consumer that know one address, like clients that never refresh their
 * route. A producer repeats a message until it is acknowledged, and only then sends the next one.
 */
import assert from 'node:assert/strict'
import { RemotingClient, type RequestInit } from '@ringledger/network'
import {
  type Credentials,
  decodeMessage,
  hostText,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  signed,
} from '@ringledger/protocol'
import { eventually } from '../harness/eventually.ts'
import { pullRequest } from '../harness/pull-request.ts'

export const KEYED_QUEUES = 2
const KEYS = 6
const TIMEOUT_MS = 3_000
const PADDING = ' '.repeat(4_096)

export interface KeyedLoadOptions {
  readonly address: string
  readonly topic: string
  readonly group: string
  readonly credentials?: Credentials
}

interface Placed {
  readonly key: number
  readonly sequence: number
  readonly queueOffset: number
}

/** One connection, opened again after every failure. */
class Redialer {
  readonly #options: KeyedLoadOptions
  #client: RemotingClient | undefined

  constructor(options: KeyedLoadOptions) {
    this.#options = options
  }

  async request(request: RequestInit): Promise<RemotingCommand> {
    try {
      if (this.#client === undefined) {
        this.#client = new RemotingClient()
        await this.#client.connect(this.#options.address)
      }
      return await this.#client.request(signed(request, this.#options.credentials), TIMEOUT_MS)
    } catch (error) {
      this.close()
      throw error
    }
  }

  close(): void {
    void this.#client?.close()
    this.#client = undefined
  }
}

export function keyedSend(topic: string, key: number, sequence: number): RequestInit {
  const e = String(key % KEYED_QUEUES)
  const ext = { a: 'keyed', b: topic, c: 'TBW102', d: '2', e, f: '0', g: '1', h: '0', i: '' }
  return {
    code: RequestCode.SEND_MESSAGE_V2,
    ext,
    body: Buffer.from(`${key} ${sequence}${PADDING}`),
  }
}

export class KeyedLoad {
  /** Where each consumed message says that it came from. */
  readonly bornHosts: string[] = []
  /** Remarks of responses that denied a permission. */
  readonly denials: Set<string> = new Set()
  readonly #options: KeyedLoadOptions
  /** By key. */
  readonly #acknowledged: Placed[][] = Array.from({ length: KEYS }, () => [])
  /** By queue, then by queue offset. */
  readonly #consumed = Array.from({ length: KEYED_QUEUES }, () => new Map<number, Placed>())
  readonly #nextOffsets: number[] = Array.from({ length: KEYED_QUEUES }, () => 0)
  readonly #running: Promise<unknown>
  /** Producers stop at this sequence number until `progress` raises it. */
  #limit = 0
  #isStopped = false

  constructor(options: KeyedLoadOptions) {
    this.#options = options
    this.#running = Promise.all([
      ...this.#acknowledged.map((_, key) => this.#loop((link) => this.#produce(link, key))),
      ...this.#consumed.map((_, queueId) => this.#loop((link) => this.#consume(link, queueId))),
    ])
    // `stop` reports it.
    this.#running.catch(() => {})
  }

  get acknowledgedCount(): number {
    return this.#acknowledged.flat().length
  }

  /** Resolves when every key has `count` more acknowledgements, and all those were consumed. */
  async progress(count: number): Promise<void> {
    const wanted = Math.max(...this.#acknowledged.map(({ length }) => length)) + count
    // Far enough that the next fault meets sends in flight.
    this.#limit = wanted + 4 * count
    await this.#consumedUpTo(wanted)
  }

  /** Stops, after every acknowledged message was consumed. */
  async finish(): Promise<void> {
    const last = Math.max(...this.#acknowledged.map(({ length }) => length)) + 1
    this.#limit = last
    await this.#consumedUpTo(last)
    await this.stop()
  }

  #consumedUpTo(count: number): Promise<true> {
    const isConsumed = (sent: Placed[], key: number): boolean =>
      (sent[count - 1]?.queueOffset ?? Infinity) < this.#nextOffsets[key % KEYED_QUEUES]!
    return eventually(async () => this.#acknowledged.every(isConsumed) || undefined, {
      what: `progress at ${this.#options.address}`,
    })
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#running
  }

  /** Every acknowledged message was consumed at its offset, and those of a key are in order. */
  verify(): void {
    for (const [key, sent] of this.#acknowledged.entries()) {
      const queueId = key % KEYED_QUEUES
      let lastOffset = -1
      for (const message of sent) {
        assert.ok(message.queueOffset > lastOffset, `key ${key}: ${message.sequence} is reordered`)
        lastOffset = message.queueOffset
        assert.deepEqual(this.#consumed[queueId]!.get(lastOffset), message)
      }
    }
  }

  async #loop(step: (link: Redialer) => Promise<boolean>): Promise<void> {
    const link = new Redialer(this.#options)
    const look = async () => this.#isStopped || (await step(link)) || undefined
    try {
      while (!this.#isStopped) await eventually(look, { what: 'a step of the load' })
    } finally {
      link.close()
    }
  }

  async #produce(link: Redialer, key: number): Promise<boolean> {
    const sent = this.#acknowledged[key]!
    const sequence = sent.length
    if (sequence >= this.#limit) return false
    const { code, ext, remark } = await link.request(keyedSend(this.#options.topic, key, sequence))
    if (code === ResponseCode.NO_PERMISSION) this.denials.add(String(remark))
    if (code !== ResponseCode.SUCCESS) return false
    sent.push({ key, sequence, queueOffset: Number(ext.queueOffset) })
    return true
  }

  async #consume(link: Redialer, queueId: number): Promise<boolean> {
    const { group, topic } = this.#options
    const queueOffset = this.#nextOffsets[queueId]!
    const place = { group, topic, queueId, queueOffset, maxMessages: 32 }
    const { code, ext, body, remark } = await link.request(pullRequest(place))
    if (code === ResponseCode.NO_PERMISSION) this.denials.add(String(remark))
    if (code === ResponseCode.PULL_OFFSET_MOVED && Number(ext.nextBeginOffset) > queueOffset) {
      this.#nextOffsets[queueId] = Number(ext.nextBeginOffset)
    }
    if (code !== ResponseCode.SUCCESS) return false
    for (let at = 0; at < body.length; at += body.readInt32BE(at)) {
      const message = decodeMessage(body, at)
      const [key = -1, sequence = -1] = message.body.toString().split(' ', 2).map(Number)
      const placed = { key, sequence, queueOffset: message.queueOffset }
      this.#consumed[queueId]!.set(message.queueOffset, placed)
      this.bornHosts.push(hostText(message.bornHost).replace(/:\d+$/, ''))
    }
    this.#nextOffsets[queueId] = Number(ext.nextBeginOffset)
    return true
  }
}
