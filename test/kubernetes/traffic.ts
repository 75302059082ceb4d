/**
 * Java applications of both client generations, which run through a whole scenario. Each consumes
 * the messages of both, and the checker of test/procedures finds what was lost.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { OwnProcess } from '../harness/line-process.ts'
import { type Load, loadEventOf } from '../harness/load.ts'
import { javaLoad } from '../harness/tools.ts'
import { Checker } from '../procedures/checker.ts'
import type { Cluster } from './cluster.ts'

export const TOPIC = 'orders'
const VERSIONS = { 'shop-java5': '5.5.1', 'shop-java4': '4.9.4' } as const
/** Acknowledgements of each thread that show that the cluster works. */
const SOME = 20

interface Outcome {
  readonly key: string
  readonly atMs: number
  /** Of an acknowledgement: `BROKER/ID`. */
  readonly queue?: string
  readonly offset?: string
  readonly error?: string
}

export interface Access {
  readonly where: 'client' | 'outside'
  readonly nameServers: string
  readonly user: string
  readonly secret: string
  readonly javaOptions?: readonly string[]
}

export interface Impact {
  readonly acknowledged: number
  readonly failures: readonly string[]
  /** By consumer: the longest time without a new message. */
  readonly pausesMs: Readonly<Record<string, number>>
  /** By consumer: the longest time from an acknowledgement to its delivery, which shows one stalled queue. */
  readonly delaysMs: Readonly<Record<string, number>>
}

export class Traffic {
  readonly sent: Outcome[] = []
  readonly #checker = new Checker()
  readonly #givenUp = new Set<Outcome>()
  readonly #failed: Outcome[] = []
  /** By consumer and key: the time of the first delivery. */
  readonly #deliveredMs = new Map<string, Map<string, number>>()
  readonly #processes: OwnProcess[] = []
  readonly #cluster: Cluster

  constructor(cluster: Cluster, { where, nameServers, user, secret, javaOptions = [] }: Access) {
    this.#cluster = cluster
    for (const [name, version] of Object.entries(VERSIONS)) {
      const home = join(cluster.directory, name)
      const load = { ...applicationOf(name), user: { accessKey: user, secretKey: secret } }
      const program = cluster.java(where, javaLoad(version, home, nameServers, load, javaOptions))
      this.#checker.addGroup(name)
      this.#deliveredMs.set(name, new Map())
      const onLine = (line: string): void => this.#onLine(name, line)
      this.#processes.push(new OwnProcess({ ...program, logPath: `${home}.log` }, onLine))
    }
  }

  /** What was acknowledged and must still be stored. */
  get kept(): Outcome[] {
    return this.sent.filter((one) => !this.#givenUp.has(one))
  }

  /** For a procedure whose page says that it loses these messages. */
  giveUp(messages: readonly Outcome[]): void {
    this.#checker.allowLoss(messages)
    for (const one of messages) this.#givenUp.add(one)
  }

  /** Waits for further acknowledgements of every thread, and then for the delivery of all so far. */
  async verify(): Promise<void> {
    const before = this.sent.length
    const threads = Object.keys(VERSIONS).flatMap((name) => [`${name}-keyed`, `${name}-unkeyed`])
    await this.#cluster.until('acknowledgements', async () => {
      if (!this.#processes.every(({ runs }) => runs)) return false
      const fresh = this.sent.slice(before)
      const count = (thread: string) => fresh.filter(({ key }) => key.startsWith(thread)).length
      if (threads.every((thread) => count(thread) >= SOME)) return true
      throw new Error(`last failure: ${this.#failed.at(-1)?.error}`)
    })
    assert.ok(
      this.#processes.every(({ runs }) => runs),
      'a Java client exited: see its log',
    )
    const sent = [...this.sent]
    const isComplete = async () => this.#checker.missing(sent).length === 0 || undefined
    // The assertion names what is missing.
    await this.#cluster.until('all deliveries', isComplete).catch(() => {})
    assert.deepEqual(this.#checker.missing(sent), [])
  }

  /** What the applications notice of `action`. Nothing acknowledged may be lost. */
  async during(action: () => Promise<unknown>): Promise<Impact> {
    const startMs = Date.now()
    await action()
    await this.verify()
    const sent = this.sent.filter(({ atMs }) => atMs >= startMs)
    const failures = this.#failed
      .filter(({ atMs }) => atMs >= startMs)
      .map(({ atMs, key, error }) => `${new Date(atMs).toISOString()} ${key} ${error}`)
    const pausesMs: Record<string, number> = {}
    const delaysMs: Record<string, number> = {}
    for (const [name, times] of this.#deliveredMs) {
      const since = [...times.values()].filter((atMs) => atMs >= startMs)
      pausesMs[name] = Math.max(...since.map((atMs, at) => atMs - (since[at - 1] ?? startMs)))
      delaysMs[name] = Math.max(...sent.map(({ key, atMs }) => (times.get(key) ?? atMs) - atMs))
    }
    return { acknowledged: sent.length, failures, pausesMs, delaysMs }
  }

  async stop(): Promise<void> {
    for (const one of this.#processes) one.endInput()
    await Promise.all(this.#processes.map((one) => one.ended()))
  }

  #onLine(member: string, line: string): void {
    const reported = loadEventOf(line)
    if (reported === undefined) return
    const { event, kind, number, atMs, detail } = reported
    const key = `${kind}-${number}`
    const times = this.#deliveredMs.get(member)
    const [, queue, offset] = detail.split(' ')
    if (event === 'ack') this.sent.push({ key, atMs, queue, offset })
    else if (event === 'fail') this.#failed.push({ key, atMs, error: detail })
    else {
      this.#checker.onDelivery({ member, key })
      if (!times?.has(key)) times?.set(key, atMs)
    }
  }
}

function applicationOf(name: string): Load {
  const sender = { topic: TOPIC, group: name, pauseMs: 50 }
  return {
    consumers: [{ group: name, topic: TOPIC }],
    senders: [
      { ...sender, kind: `${name}-unkeyed` },
      { ...sender, kind: `${name}-keyed`, mode: 'keyed' },
    ],
  }
}
