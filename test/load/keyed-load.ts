/**
 * Ordered producers and a consumer that know one address, like clients that never refresh their
 * route. Each has a connection of its own.
 */
import assert from 'node:assert/strict'
import { hostText, ResponseCode } from '@ringledger/protocol'
import { eventually } from '../harness/eventually.ts'
import { pullRequest } from '../harness/pull-request.ts'
import type { Requester } from '../harness/queue-reads.ts'
import { DeliveryChecker } from './checker.ts'
import { accepted, Load, type LoadOptions } from './load.ts'
import { messagesIn } from './read-topic.ts'

export const KEYED_QUEUES = 2
const SENDERS = { senders: 6, connections: 6, paceMs: 0, timeoutMs: 3_000, keepsConnection: true }

export class KeyedLoad extends Load {
  /** Where each consumed message says that it came from. */
  readonly bornHosts: string[] = []
  readonly #checker = new DeliveryChecker(this.record, true)
  readonly #offsets = this.record.ends.map(() => 0)

  constructor(options: LoadOptions & { readonly address: string }, group: string) {
    super({ ...options, ...SENDERS, queues: KEYED_QUEUES, bodyBytes: 4_096 })
    this.limit = 0
    for (const queueId of this.#offsets.keys()) {
      this.repeat([(client, timeoutMs) => this.#consume(client, timeoutMs, group, queueId)])
    }
  }

  /** Resolves when every sender has `count` more acknowledgements, and all those were consumed. */
  async progress(count: number): Promise<void> {
    const wanted = Math.max(...this.counts) + count
    // Far enough that the next fault meets sends in flight.
    this.limit = wanted + 4 * count
    await this.#consumedUpTo(wanted)
  }

  /** Stops, and asserts that every acknowledged message was consumed at its offset and in order. */
  async verify(): Promise<void> {
    // One more than any sender has, so that none has a send in flight afterwards.
    this.limit = Math.max(...this.counts) + 1
    await this.#consumedUpTo(this.limit)
    await this.end()
    assert.deepEqual(this.#checker.problems(), [])
  }

  async #consumedUpTo(count: number): Promise<void> {
    let ends: number[] | undefined
    const isConsumed = async (): Promise<true | undefined> => {
      if (Math.min(...this.counts) >= count) ends ??= [...this.record.ends]
      return ends?.every((end, queueId) => this.#offsets[queueId]! >= end) || undefined
    }
    await eventually(isConsumed, { what: `progress at ${this.options.address}` })
  }

  async #consume(client: Requester, timeoutMs: number, group: string, queueId: number) {
    const queueOffset = this.#offsets[queueId]!
    const place = { group, topic: this.record.topic, queueId, queueOffset, maxMessages: 32 }
    const response = await client.request(pullRequest(place), timeoutMs)
    const next = Number(response.ext.nextBeginOffset)
    if (response.code === ResponseCode.PULL_NOT_FOUND) return false
    if (response.code === ResponseCode.PULL_OFFSET_MOVED && next > queueOffset) {
      this.#offsets[queueId] = next
    }
    for (const message of messagesIn(accepted(response).body)) {
      this.#checker.add(queueId, message)
      if (message) this.bornHosts.push(hostText(message.bornHost).replace(/:\d+$/, ''))
    }
    this.#offsets[queueId] = next
    return true
  }
}
