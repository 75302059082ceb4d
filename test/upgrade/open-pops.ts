/** A POP consumer that leaves messages unacknowledged while the broker's release changes. */
import assert from 'node:assert/strict'
import { RequestCode } from '@ringledger/protocol'
import {
  ackRequest,
  type Popped,
  poppedIn,
  popRequest,
} from '../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import type { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { ask } from '../harness/name-server.ts'

const TOPIC = 'OpenPops'
const BATCH = 3
const POLLING_TIMEOUT = /: code 210 /

export class OpenPops {
  /** Messages that came again after their acknowledgement. */
  readonly repeated: string[] = []
  readonly #cluster: Cluster
  readonly #acknowledged = new Set<string>()
  readonly #open = new Map<string, Popped>()
  #sentCount = 0

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Pops three new messages from the leader, and leaves the middle one open. */
  async leaveOne(invisibleMs = 3_600_000): Promise<void> {
    const address = await this.#leader()
    if (this.#sentCount === 0) await this.#begin(address)
    const ext = { a: 'P', b: TOPIC, c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0' }
    const bodies = Array.from({ length: BATCH }, () => `m${this.#sentCount++}`)
    for (const body of bodies) {
      await ask(address, { code: RequestCode.SEND_MESSAGE_V2, ext, body: Buffer.from(body) })
    }
    const missing = new Set(bodies)
    await this.#popUntil(address, invisibleMs, missing, async (popped) => {
      const staysOpen = popped.text === bodies[1] || this.#open.has(popped.text)
      if (staysOpen) this.#open.set(popped.text, popped)
      else await this.#acknowledge(address, popped)
    })
  }

  /** Shortens the timeouts. That has no effect on a checkpoint that the leader does not know. */
  async giveBack(): Promise<void> {
    for (const popped of this.#open.values()) {
      const ext = { ...ackRequest(popped).ext, invisibleTime: '1' }
      await ask(await this.#leader(), { code: RequestCode.CHANGE_MESSAGE_INVISIBLETIME, ext })
    }
  }

  /** Resolves when the leader, or another broker, has delivered all open messages again. */
  async assertReturned(other?: string): Promise<void> {
    assert.ok(this.#open.size > 0)
    const address = other ?? (await this.#leader())
    const missing = new Set(this.#open.keys())
    await this.#popUntil(address, 3_600_000, missing, (one) => this.#acknowledge(address, one))
    if (other === undefined) this.#open.clear()
  }

  /** With an offset in the log, even the first checkpoint may go into a `pops` record. */
  async #begin(address: string): Promise<void> {
    await this.#cluster.createTopic(TOPIC, 1)
    await this.#pop(address, 1_000)
    const ext = { consumerGroup: 'G', topic: TOPIC, queueId: '0', commitOffset: '0' }
    const commit = () => ask(address, { code: RequestCode.UPDATE_CONSUMER_OFFSET, ext })
    await eventually(commit, { what: 'the consumer group that the pop creates' })
  }

  async #popUntil(
    address: string,
    invisibleMs: number,
    missing: Set<string>,
    handle: (popped: Popped) => Promise<void>,
  ): Promise<void> {
    const attempt = async () => {
      for (const popped of await this.#pop(address, invisibleMs)) {
        if (this.#acknowledged.has(popped.text)) this.repeated.push(popped.text)
        await handle(popped)
        missing.delete(popped.text)
      }
      return missing.size === 0 || undefined
    }
    await eventually(attempt, { what: `the delivery of ${[...missing]}` })
  }

  async #pop(address: string, invisibleMs: number): Promise<Popped[]> {
    const times = { invisibleTime: `${invisibleMs}`, bornTime: `${Date.now()}` }
    try {
      return poppedIn(await ask(address, popRequest({ topic: TOPIC, ...times })), TOPIC)
    } catch (error) {
      if (POLLING_TIMEOUT.test(error.message)) return []
      throw error
    }
  }

  async #acknowledge(address: string, popped: Popped): Promise<void> {
    await ask(address, ackRequest(popped))
    this.#acknowledged.add(popped.text)
  }

  async #leader(): Promise<string> {
    return this.#cluster.addressOf(await this.#cluster.leader())
  }
}
