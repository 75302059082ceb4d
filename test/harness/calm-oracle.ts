/**
 * The calm day of docs/guarantees.md, for the simulation and for real clients: while nothing fails,
 * no send fails, and no message is repeated, reordered, late or a dead letter. Invariant: every
 * message has its own deadline, so one stalled queue counts even while all others flow.
 */

export const CALM_DELAY_MS = 5_000

export interface CalmMessage {
  readonly name: string
  readonly topic: string
  /** Messages of one key are sent one after the other, and have a queue to themselves. */
  readonly key?: string
  /** How long a listener works on it. */
  readonly workMs: number
}

/** A consumer group, or a broadcasting consumer. */
export interface CalmReader {
  readonly name: string
  readonly topic: string
  readonly isOrdered: boolean
  readonly limitMs: number
}

export interface Delay {
  readonly reader: string
  /** The one that was running when the wait began. */
  readonly operation: string
  readonly delayMs: number
}

interface Sent extends CalmMessage {
  readonly sentMs: number
  outcome?: 'acknowledged' | 'failed'
}

interface Reading extends CalmReader {
  /** In the order of their sends. */
  readonly owed: Map<string, Sent>
  /** By key: an ordered reader takes no message before its last job ends. */
  readonly busyUntilMs: Map<string | undefined, number>
  /** By operation. */
  readonly longestMs: Map<string, number>
}

export class CalmOracle {
  readonly #nowMs: () => number
  readonly #operations = [{ name: 'the start', fromMs: Number.NEGATIVE_INFINITY }]
  readonly #sent = new Map<string, Sent>()
  readonly #readers = new Map<string, Reading>()
  /** The first of each kind for each subject: a stall makes many messages late. */
  readonly #violations = new Map<string, string>()

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** It is owed the messages that are sent from now on. */
  addReader(reader: CalmReader): void {
    const tables = { owed: new Map(), busyUntilMs: new Map(), longestMs: new Map() }
    this.#readers.set(reader.name, { ...reader, ...tables })
  }

  onOperation(name: string): void {
    this.#operations.push({ name, fromMs: this.#nowMs() })
  }

  /** Before the call, so that the time of the send counts. */
  onSend(message: CalmMessage): void {
    const sent = { ...message, sentMs: this.#nowMs() }
    this.#sent.set(message.name, sent)
    for (const { topic, owed } of this.#readers.values()) {
      if (topic === message.topic) owed.set(message.name, sent)
    }
  }

  /** What the call has returned to the application. */
  onSent(name: string, error?: string): void {
    const sent = this.#sent.get(name) as Sent
    sent.outcome = error === undefined ? 'acknowledged' : 'failed'
    if (error !== undefined) this.#report(sent.topic, 'a failed send', `${name}: ${error}`)
  }

  /** When a listener is called. */
  onDelivered(readerName: string, name: string): void {
    const reader = this.#readers.get(readerName) as Reading
    const sent = reader.owed.get(name)
    if (sent === undefined) {
      const isKnown = this.#sent.get(name)?.topic === reader.topic
      this.#report(readerName, isKnown ? 'a duplicate' : 'an unknown message', name)
      return
    }
    const first = reader.isOrdered ? owedTo(reader).find(({ key }) => key === sent.key) : undefined
    if (first !== undefined && first !== sent && sent.outcome !== 'failed') {
      this.#report(readerName, 'a reordering', `${name} overtakes ${first.name}`)
    }
    this.#measure(reader, sent)
    reader.owed.delete(name)
    if (reader.isOrdered && sent.workMs > 0) {
      reader.busyUntilMs.set(sent.key, this.#nowMs() + sent.workMs)
    }
  }

  onDeadLetters(readerName: string, count: number): void {
    if (count > 0) this.#report(readerName, 'a dead letter', `${count} in all`)
  }

  /** Undefined once every reader has every message whose send has not failed. */
  missing(): string | undefined {
    for (const reader of this.#readers.values()) {
      const [sent] = owedTo(reader)
      if (sent !== undefined) return `${sent.name} has not reached ${reader.name}`
    }
    return undefined
  }

  /** Includes the messages that are late and have not arrived yet. */
  violations(): string[] {
    this.#measureOwed()
    return [...this.#violations.values()]
  }

  /** The longest for each reader and operation. */
  delays(): Delay[] {
    this.#measureOwed()
    return [...this.#readers.values()].flatMap(({ name: reader, longestMs }) => {
      return [...longestMs].map(([operation, delayMs]) => ({ reader, operation, delayMs }))
    })
  }

  #measureOwed(): void {
    for (const reader of this.#readers.values()) {
      for (const sent of owedTo(reader)) this.#measure(reader, sent)
    }
  }

  #measure(reader: Reading, { name, key, sentMs }: Sent): void {
    const fromMs = Math.max(sentMs, reader.busyUntilMs.get(key) ?? sentMs)
    const delayMs = this.#nowMs() - fromMs
    const operation = this.#operationAt(fromMs)
    reader.longestMs.set(operation, Math.max(delayMs, reader.longestMs.get(operation) ?? 0))
    if (delayMs <= reader.limitMs) return
    this.#report(reader.name, 'a late message', `${name} waits over ${reader.limitMs} ms`, fromMs)
  }

  #report(subject: string, kind: string, detail: string, atMs = this.#nowMs()): void {
    const what = `${kind} of ${subject} after ${this.#operationAt(atMs)}`
    if (!this.#violations.has(what)) this.#violations.set(what, `${what}: ${detail}`)
  }

  #operationAt(atMs: number): string {
    return this.#operations.findLast(({ fromMs }) => fromMs <= atMs)?.name ?? ''
  }
}

function owedTo({ owed }: Reading): IteratorObject<Sent, undefined> {
  return owed.values().filter(({ outcome }) => outcome !== 'failed')
}
