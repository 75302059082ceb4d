/**
 * Users who send all the time, while a group changes around them. Every message is repeated until
 * it is acknowledged. Remembers for how long a send could not be done, and finds what was lost.
 */
import { RemotingClient } from '@ringledger/network'
import {
  type Credentials,
  decodeMessage,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  signed,
} from '@ringledger/protocol'
import type { Cluster } from '../harness/cluster.ts'
import { pullRequest } from '../harness/pull-request.ts'

const TIMEOUT_MS = 2_000
/** A send that fails for longer ends the run. */
const GIVE_UP_MS = 60_000
const MAX_MESSAGES = 32

export interface LoadOptions {
  readonly cluster: Cluster
  readonly credentials: Credentials
  readonly topic: string
  readonly queues: number
  /** One user for each queue. */
  readonly group: string
}

type Request = Parameters<typeof signed>[0]

export class SignedLoad {
  readonly #options: LoadOptions
  readonly #sent = new Set<string>()
  readonly #users: Promise<void>[]
  #tls = false
  #stopped = false
  #longestMs = 0
  #waiters: { count: number; resolve: () => void }[] = []

  constructor(options: LoadOptions) {
    this.#options = options
    this.#users = Array.from({ length: options.queues }, (_, queue) => this.#use(queue))
    // The caller of stop() gets the error.
    for (const user of this.#users) user.catch(() => {})
  }

  /** From now on all users connect with TLS. */
  speakTls(): void {
    this.#tls = true
  }

  /** Resolves when so many more messages than now are acknowledged. */
  async more(count: number): Promise<void> {
    const reached = new Promise<void>((resolve) => {
      this.#waiters.push({ count: this.#sent.size + count, resolve })
    })
    await Promise.race([reached, Promise.all(this.#users)])
  }

  /** For how long a send could not be done at most since the last call. */
  takeLongestMs(): number {
    const longest = this.#longestMs
    this.#longestMs = 0
    return longest
  }

  /** Ends the load. Resolves with what was acknowledged, and which of it consumers do not get. */
  async stop(): Promise<{ readonly sent: number; readonly lost: readonly string[] }> {
    this.#stopped = true
    await Promise.all(this.#users)
    const missing = new Set(this.#sent)
    const { cluster, queues } = this.#options
    const link = await this.#connect(cluster.addressOf(await cluster.leader()))
    for (let queue = 0; queue < queues; queue++) await this.#read(link, queue, missing)
    await link.close()
    return { sent: this.#sent.size, lost: [...missing] }
  }

  async #use(queue: number): Promise<void> {
    let link: RemotingClient | undefined
    let speaksTls = this.#tls
    for (let at = 0; !this.#stopped; at++) {
      const key = `${queue}-${at}`
      let failedAtMs = 0
      for (let isSent = false; !isSent; ) {
        try {
          if (speaksTls !== this.#tls) throw new Error('TLS begins')
          link ??= await this.#connectToLeader()
          await this.#ask(link, sendRequest(this.#options.topic, queue, key))
          isSent = true
        } catch (error) {
          await link?.close()
          link = undefined
          if (speaksTls !== this.#tls) {
            speaksTls = this.#tls
            continue
          }
          failedAtMs ||= performance.now()
          if (performance.now() - failedAtMs > GIVE_UP_MS) throw error
        }
      }
      if (failedAtMs > 0) {
        this.#longestMs = Math.max(this.#longestMs, performance.now() - failedAtMs)
      }
      this.#onSent(key)
    }
    await link?.close()
  }

  #onSent(key: string): void {
    this.#sent.add(key)
    for (const { count, resolve } of this.#waiters) if (this.#sent.size >= count) resolve()
    this.#waiters = this.#waiters.filter(({ count }) => this.#sent.size < count)
  }

  async #connectToLeader(): Promise<RemotingClient> {
    const { cluster } = this.#options
    return this.#connect(cluster.addressOf(await cluster.leader()))
  }

  async #connect(address: string): Promise<RemotingClient> {
    const files = { certPath: '', keyPath: '', keyPassword: '', trustCertPath: '' }
    const tls = this.#tls ? { ...files, verifiesServer: false } : undefined
    const link = new RemotingClient({ connectTimeoutMs: TIMEOUT_MS, tls })
    await link.connect(address)
    return link
  }

  async #ask(link: RemotingClient, request: Request): Promise<RemotingCommand> {
    const response = await link.request(signed(request, this.#options.credentials), TIMEOUT_MS)
    const isDone = response.code === ResponseCode.SUCCESS
    if (isDone || response.code === ResponseCode.PULL_NOT_FOUND) return response
    throw new Error(`code ${response.code} ${response.remark ?? ''}`)
  }

  async #read(link: RemotingClient, queueId: number, missing: Set<string>): Promise<void> {
    const { topic, group } = this.#options
    for (let queueOffset = 0; ; ) {
      const place = { group, topic, queueId, queueOffset, maxMessages: MAX_MESSAGES }
      const { body, ext } = await this.#ask(link, pullRequest(place))
      if (body.length === 0) return
      for (let at = 0; at < body.length; at += body.readInt32BE(at)) {
        missing.delete(decodeMessage(body, at).body.toString())
      }
      queueOffset = Number(ext.nextBeginOffset)
    }
  }
}

function sendRequest(topic: string, queue: number, key: string): Request {
  const ext = { a: 'P', b: topic, c: 'TBW102', d: '4', e: String(queue), f: '0', g: '1', h: '0' }
  return { code: RequestCode.SEND_MESSAGE_V2, ext: { ...ext, i: '' }, body: Buffer.from(key) }
}
