/**
 * The load generator of the tests: senders that continue through failovers and record what is
 * acknowledged, for `checker.ts`. Each waits for its response before it sends the next message.
 */
import type { RequestInit } from '@ringledger/network'
import { parseOffsetMessageId, type RemotingCommand, ResponseCode } from '@ringledger/protocol'
import { ask } from '../harness/name-server.ts'
import { type Requester, signing } from '../harness/queue-reads.ts'
import { LeaderLink, type LinkOptions, leaderAddress } from './leader-link.ts'
import { loadBody, newRun, sendRequest } from './load-message.ts'
import { LoadRecord, type RecordOptions } from './record.ts'

export interface LoadOptions extends LinkOptions, RecordOptions {
  readonly senders?: number
  /** The senders share them. */
  readonly connections?: number
  /** Each sender sends at most one message in this time; 0 is as fast as possible. */
  readonly paceMs?: number
  /** Short by default, so that senders soon leave a leader that stalls. */
  readonly timeoutMs?: number
  /** For tests in which no broker stalls: a timeout that a busy machine does not reach. */
  readonly patient?: boolean
  /** A sender keeps its connection after a rejection, and does not search for the leader. */
  readonly keepsConnection?: boolean
  /** The load stops after so many attempts. */
  readonly messages?: number
  /** The load stops at a failure whose reason matches. */
  readonly fatal?: RegExp
}

/** Resolves with false if there was nothing to do. @throws Error when a request fails */
export type Step = (client: Requester, timeoutMs: number) => Promise<boolean>

const PATIENT_TIMEOUT_MS = 120_000
/** Without a pace, this is the pause after a failure or an idle step. */
const IDLE_MS = 25

class Rejection extends Error {}

/** @throws Error with the code and the remark of a rejection */
export function accepted(response: RemotingCommand): RemotingCommand {
  if (response.code === ResponseCode.SUCCESS) return response
  throw new Rejection(`code ${response.code} ${response.remark ?? ''}`)
}

export class Load {
  readonly options: LoadOptions
  readonly record: LoadRecord
  /** Acknowledged messages of each sender. */
  readonly counts: number[]
  /** A sender with this count idles until the limit is raised. */
  limit: number = Number.POSITIVE_INFINITY
  fatalFailure: string | undefined
  readonly #stopped = Promise.withResolvers<void>()
  readonly #links: LeaderLink[] = []
  readonly #lanes: Promise<void>[] = []
  readonly #pacer: NodeJS.Timeout
  readonly #onTick: (() => void)[] = []
  #isStopped = false

  constructor(options: LoadOptions) {
    const { senders = 8, connections = 1, paceMs = 5 } = options
    this.options = { ...options, paceMs }
    this.record = new LoadRecord(options)
    this.counts = Array.from({ length: senders }, () => 0)
    this.#pacer = setInterval(() => this.#tick(), paceMs || IDLE_MS)
    for (let connection = 0; connection < connections; connection++) {
      const own = [...this.counts.keys()].filter((sender) => sender % connections === connection)
      this.repeat(own.map((sender) => (client, limitMs) => this.#send(sender, client, limitMs)))
    }
  }

  /** Repeats each step until the load stops, on one further connection. */
  repeat(steps: readonly Step[]): void {
    const link = new LeaderLink(this.options)
    this.#links.push(link)
    this.#lanes.push(...steps.map((step) => this.#lane(link, step)))
  }

  /** Resolves when `count` more messages are acknowledged, or when the load has stopped. */
  more(count: number): Promise<void> {
    return Promise.race([this.record.more(count), this.#stopped.promise])
  }

  /** Replaces all connections with ones that use TLS. */
  async speakTls(): Promise<void> {
    await Promise.all(this.#links.map((link) => link.speakTls()))
  }

  /** Stops the load; resolves when each sender has had its last response. */
  async end(): Promise<LoadRecord> {
    this.#stop()
    await Promise.all(this.#lanes)
    await Promise.all(this.#links.map((link) => link.close()))
    return this.record
  }

  #stop(): void {
    this.#isStopped = true
    clearInterval(this.#pacer)
    for (const link of this.#links) link.stopSearching()
    this.#tick()
    this.#stopped.resolve()
  }

  async #lane(link: LeaderLink, step: Step): Promise<void> {
    const { credentials, paceMs, patient, keepsConnection, fatal } = this.options
    const { timeoutMs = patient ? PATIENT_TIMEOUT_MS : 1000 } = this.options
    while (!this.#isStopped) {
      const client = await link.client()
      if (client === undefined) return
      try {
        if ((await step(signing(client, credentials), timeoutMs)) && paceMs === 0) continue
      } catch (error) {
        const { code, message } = error as NodeJS.ErrnoException
        const reason = code ?? message
        this.record.fail(reason)
        if (fatal?.test(reason)) {
          this.fatalFailure ??= reason
          this.#stop()
        }
        if (!(keepsConnection && error instanceof Rejection)) await link.doubt(client)
      }
      if (!this.#isStopped) await new Promise<void>((resolve) => this.#onTick.push(resolve))
    }
  }

  async #send(sender: number, client: Requester, timeoutMs: number): Promise<boolean> {
    const { record, counts } = this
    if (record.attempted >= (this.options.messages ?? Infinity)) this.#stop()
    if (this.#isStopped || (counts[sender] ?? 0) >= this.limit) return false
    const attempt = record.attempt()
    const { ext } = accepted(await client.request(this.#request(attempt), timeoutMs))
    const [queueId, queueOffset] = [Number(ext.queueId), Number(ext.queueOffset)]
    const position = parseOffsetMessageId(ext.msgId ?? '').physicalOffset
    counts[sender] = (counts[sender] ?? 0) + 1
    record.add({ ...attempt, queueId, queueOffset, position })
    return true
  }

  #request({ sequence, queueId }: { sequence: number; queueId: number }): RequestInit {
    const { record } = this
    const key = record.keyOf(sequence)
    const properties = key === undefined ? '' : `KEYS\x01${key}\x02`
    return sendRequest(record.topic, queueId, record.bodyOf(sequence), properties)
  }

  #tick(): void {
    for (const proceed of this.#onTick.splice(0)) proceed()
  }
}

/**
 * Sends as fast as possible, and resolves when all messages are acknowledged.
 * @throws Error when one fails
 */
export async function flood(options: LoadOptions & { messages: number }): Promise<LoadRecord> {
  // The first send creates the topic. The record holds only what comes after it.
  const first = sendRequest(options.topic, 0, loadBody(newRun(), 0, 0))
  await ask(await leaderAddress(options.nameServer), first)
  const defaults = { bodyBytes: 1024, senders: 256, connections: 4, timeoutMs: 20_000 }
  const load = new Load({ ...defaults, ...options, paceMs: 0, fatal: /./ })
  await load.more(options.messages)
  const record = await load.end()
  if (load.fatalFailure !== undefined) throw new Error(`a send failed: ${load.fatalFailure}`)
  return record
}
