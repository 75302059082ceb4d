/**
 * The gRPC clients of consumer group B, and what docs/concepts/broadcasting.md promises: each gets
 * every message that is sent while it runs, in queue order, and none from before its start.
 */
import { ensure } from '../../failure.ts'
import type { Broker, Cluster } from '../cluster.ts'
import type { Step } from '../script.ts'
import { Consumer } from './consumer.ts'
import { entryOf, type Message, namesOf, verdictOn } from './messages.ts'

export const BROADCASTING = 'B'
export const EXPIRY_MS = 30_000
/** A step that begins within this silence reaches the leader before the expiry. */
const SAFE_SILENCE_MS = EXPIRY_MS - 5_000

interface Debt {
  readonly message: Message
  isOptional: boolean
  deliveries: number
  isAcknowledged: boolean
}

interface Reader {
  readonly consumer: Consumer
  /** In the order of their sends. */
  readonly debts: Map<string, Debt>
  readonly calledMs: Map<Broker, number>
}

export class Readers {
  readonly #cluster: Cluster
  readonly #tags: string
  readonly #routed: () => readonly Broker[]
  readonly #readers = new Map<string, Reader>()
  /** They may reach their queues after a reader's start. */
  readonly #delayed: Message[] = []
  #startCount = 0

  constructor(cluster: Cluster, setup: Step, routed: () => readonly Broker[]) {
    this.#cluster = cluster
    this.#tags = setup.has('tagged') ? 'A' : '*'
    this.#routed = routed
  }

  get names(): string[] {
    return [...this.#readers.keys()]
  }

  onSent(message: Message): void {
    if (!message.isWanted) return
    if (message.isDelayed) this.#delayed.push(message)
    for (const { debts } of this.#readers.values()) debts.set(message.name, debtOf(message, false))
  }

  async join(name: string): Promise<void> {
    if (this.#readers.has(name)) return
    const clientId = `${name}-${this.#startCount++}`
    const options = { group: BROADCASTING, kind: 'grpc', tags: this.#tags, clientId } as const
    const debts = new Map(this.#delayed.map((one) => [one.name, debtOf(one, true)]))
    const consumer = new Consumer(this.#cluster, options)
    this.#readers.set(name, { consumer, debts, calledMs: new Map() })
    await this.read(name, 'ack')
  }

  /** Its connections break, and it opens others with its next call. */
  async drop(name: string): Promise<void> {
    await this.#readers.get(name)?.consumer.crash()
  }

  async leave(name: string, terminates = true): Promise<void> {
    const { consumer } = this.#readers.get(name) ?? {}
    for (const broker of terminates ? this.#routed() : []) await consumer?.terminate(broker)
    await consumer?.crash()
    this.#readers.delete(name)
  }

  async read(name: string, conduct: string): Promise<void> {
    const reader = this.#readers.get(name)
    if (reader === undefined) return
    const listener = {
      onMessage: (messageName: string) => {
        const debt = this.#deliver(name, reader, messageName)
        return verdictOn(debt.message, conduct, debt.deliveries)
      },
      onAcknowledged: (messageName: string) => {
        entryOf(reader.debts, messageName, name).isAcknowledged = true
      },
    }
    for (const broker of this.#routed()) {
      this.#excuseSilence(reader)
      reader.calledMs.set(broker, this.#cluster.loop.nowMs)
      ensure(await reader.consumer.consume(broker, listener), `${broker.name} rejects ${name}`)
    }
  }

  owed(broker?: Broker): Debt[] {
    return [...this.#readers.values()].flatMap((reader) => {
      this.#excuseSilence(reader)
      return owedTo(reader).filter(({ message }) => (broker ?? message.broker) === message.broker)
    })
  }

  #excuseSilence({ debts, calledMs }: Reader): void {
    const { nowMs } = this.#cluster.loop
    for (const debt of debts.values()) {
      const sinceMs = calledMs.get(debt.message.broker) ?? Math.min(...calledMs.values())
      debt.isOptional ||= nowMs - sinceMs > SAFE_SILENCE_MS
    }
  }

  #deliver(who: string, reader: Reader, name: string): Debt {
    this.#cluster.say(who, `gets ${name}`)
    const debt = entryOf(reader.debts, name, who)
    const { message } = debt
    ensure(!debt.isAcknowledged || message.mayRepeat, `${who} gets ${name} after its consumption`)
    const overtaken = owedTo(reader).filter(({ message: other }) => {
      const isEarlier = Number(other.name.slice(1)) < Number(name.slice(1)) && !other.isDelayed
      return isEarlier && other.broker === message.broker && other.queueId === message.queueId
    })
    ensure(overtaken.length === 0, `${name} overtakes ${namesOf(overtaken)} at ${who}`)
    debt.deliveries++
    return debt
  }
}

function debtOf(message: Message, isOptional: boolean): Debt {
  return { message, isOptional, deliveries: 0, isAcknowledged: false }
}

function owedTo({ debts }: Reader): Debt[] {
  return [...debts.values()].filter(({ message, isOptional, isAcknowledged }) => {
    return !isOptional && !isAcknowledged && !message.mayBeExpired
  })
}
