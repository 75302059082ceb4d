/** The Java applications of the user `shop`, over remoting and gRPC, and checks of what they got. */
import assert from 'node:assert/strict'
import { crc32 } from 'node:zlib'
import type { Arguments, ClientDriver, Response } from '../harness/client-driver.ts'
import { newDriver, type Owner } from '../harness/client-test.ts'
import type { Cluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import type { Delivery, Sent } from '../harness/messages.ts'
import { signedBy } from '../harness/mqadmin.ts'
import { grpcClient } from '../harness/proxy.ts'
import { historyClient } from '../harness/tools.ts'

export const SHOP = { accessKey: 'shop', secretKey: 'shop-secret' }
export const UNLIMITED = 100_000_000
const FACTS = ['topic', 'key', 'queue', 'offset', 'messageId', 'offsetMessageId', 'crc']

export type Path = 'pull' | 'pop' | 'grpc'

export function factsOf(message: object, names: readonly string[] = FACTS): object {
  return Object.fromEntries(names.map((name) => [name, message[name]]))
}

export class Applications {
  readonly java: ClientDriver
  readonly grpc: ClientDriver
  #nextKey = 0

  constructor(owner: Owner, cluster: Cluster) {
    const { directory, ids } = cluster
    const nameServer = ids.map((id) => cluster.addressOf(id)).join(';')
    this.java = newDriver(owner, cluster, historyClient)
    this.grpc = newDriver(owner, { directory, nameServer }, (home) => {
      return { ...grpcClient(home), env: { ...process.env, ...signedBy(SHOP) } }
    })
  }

  once(command: string, values: Arguments): Promise<Response> {
    return this.java.call(command, { user: SHOP.accessKey, ...values })
  }

  /** Repeats the command until it succeeds. */
  call(command: string, values: Arguments): Promise<Response> {
    const what = `${command} ${JSON.stringify(values)}`
    return eventually(() => this.once(command, values), { what, pauseMs: 200 })
  }

  /** Tries each message once. No key is ever sent twice. */
  trySend(topic: string, count: number): Promise<Response> {
    this.#nextKey += count
    return this.once('send', { topic, first: this.#nextKey - count, count })
  }

  /** Resolves with `count` acknowledgements. */
  async send(topic: string, count: number): Promise<Sent[]> {
    const start = this.sentTo(topic).length
    const sendRest = () => this.trySend(topic, start + count - this.sentTo(topic).length)
    await eventually(sendRest, { what: `${count} sends to ${topic}`, pauseMs: 200 })
    return this.sentTo(topic).slice(start)
  }

  sentTo(topic: string): Sent[] {
    return this.java.sent.filter((one) => one.topic === topic)
  }
}

/** A consumer group with one consumer, which waits whenever it has used up its allowance. */
export class Reader {
  readonly path: Path
  readonly #applications: Applications
  readonly #names: { topic: string; group: string }
  /** Shows the message at an offset of the consumer group's POP retry topic. */
  readonly #showRetry: (offset: number) => Promise<string>
  #allowed = 0

  constructor(
    applications: Applications,
    path: Path,
    topic: string,
    group: string,
    showRetry: (offset: number) => Promise<string>,
  ) {
    this.#showRetry = showRetry
    this.path = path
    this.#applications = applications
    this.#names = { topic, group }
  }

  get group(): string {
    return this.#names.group
  }

  get deliveries(): Delivery[] {
    const { java, grpc } = this.#applications
    const { deliveries } = this.path === 'grpc' ? grpc : java
    return deliveries.filter(({ member }) => member === this.group)
  }

  async start(allowed: number): Promise<void> {
    await this.allow(allowed)
    if (this.path !== 'grpc') {
      await this.#applications.call('join', { ...this.#names, assigned: this.path === 'pop' })
      return
    }
    const receive = async (): Promise<true | undefined> => {
      while (this.deliveries.length < this.#allowed) {
        const values = { ...this.#names, invisibleMs: 10_000, acks: true }
        await this.#applications.grpc.call('receive', values)
      }
      return this.#allowed < 0 || undefined
    }
    void eventually(receive, { what: 'the end', limitMs: Number.POSITIVE_INFINITY })
  }

  async allow(count: number): Promise<void> {
    this.#allowed += count
    if (this.path !== 'grpc') await this.#applications.call('allow', { ...this.#names, count })
  }

  /** A gRPC consumer first finishes its long poll, which nobody waits for. */
  async stop(): Promise<void> {
    const wasRunning = this.#allowed >= 0
    this.#allowed = -1
    if (wasRunning && this.path !== 'grpc') await this.#applications.once('leave', this.#names)
  }

  async reaches(count: number): Promise<void> {
    const isReached = async (): Promise<true> => {
      assert.ok(this.deliveries.length >= count, `it has got ${this.deliveries.length}`)
      return true
    }
    await eventually(isReached, { what: `${count} deliveries to ${this.group}` })
  }

  /** Resolves when it has got them all, and checks every delivery of them. */
  async gets(sent: readonly Sent[]): Promise<void> {
    const hasAll = async (): Promise<true> => {
      const keys = new Set(this.deliveries.map(({ key }) => key))
      const missing = sent.filter(({ key }) => !keys.has(key))
      if (missing.length === 0) return true
      throw new Error(`${missing.length} are missing, such as ${JSON.stringify(missing[0])}`)
    }
    await eventually(hasAll, { what: `${sent.length} messages for ${this.group}`, pauseMs: 100 })
    const byKey = new Map(sent.map((one) => [one.key, one]))
    for (const got of this.deliveries) {
      const original = byKey.get(got.key)
      if (original === undefined) continue
      // A redelivery is a copy in the retry topic, and gRPC has no offset id.
      const place = this.path === 'grpc' ? ['offset'] : ['queue', 'offset', 'offsetMessageId']
      // One that counts no attempt looks like a first delivery, except for its offset.
      const isUncounted = this.path === 'grpc' && got.times === 0 && got.offset !== original.offset
      const isCopy =
        got.times > 0 ||
        (isUncounted && (await this.#showRetry(got.offset)).includes(original.messageId))
      const names = ['topic', 'key', 'messageId', 'crc', ...(isCopy ? [] : place)]
      const seen = this.path === 'grpc' ? { ...got, crc: crc32(got.body) } : got
      assert.deepEqual(factsOf(seen, names), factsOf(original, names), this.group)
    }
  }
}
