/**
 * The oracle: what each consumer group is owed, from what clients and the operator were told. It
 * reads nothing of a broker. Invariant: a debt ends only by a consumer's success, by the filters of
 * all running consumers, or by an operator's command.
 */
import { ensure } from '../../failure.ts'
import { HOUR_MS } from '../setup.ts'
import { reached } from '../suspects.ts'
import { Situation } from './situations.ts'

/** docs/operate/full-disk.md: "A segment is older than 72 h" */
export const RETENTION_MS: number = 72 * HOUR_MS

export interface Message {
  /** It begins with the tag. */
  readonly name: string
  readonly topic: string
  readonly sentMs: number
  readonly isTransactional: boolean
  /** No consumer can get it earlier. Infinity: its producer has not committed it yet. */
  dueMs: number
}

export interface Debt {
  readonly group: string
  readonly message: Message
  hasFailed: boolean
  /** A consumer or the operator was told so. */
  isDeadLetter: boolean
}

interface Account {
  /** By the message's name. */
  readonly debts: Map<string, Debt>
  readonly topics: Set<string>
  /** The messages since an operator created it, in the topics that it has not named yet. */
  sinceCreation: Message[] | undefined
}

export class Books {
  readonly #wallMs: () => number
  readonly #accounts = new Map<string, Account>()
  /** A consumer can finish a message before its producer has the acknowledgement. */
  readonly #consumed = new Set<string>()

  constructor(wallMs: () => number) {
    this.#wallMs = wallMs
  }

  get groups(): string[] {
    return [...this.#accounts.keys()]
  }

  topicsOf(group: string): string[] {
    return [...(this.#accounts.get(group)?.topics ?? [])]
  }

  debts(group?: string): Debt[] {
    return [...this.#accounts]
      .filter(([name]) => group === undefined || name === group)
      .flatMap(([, { debts }]) => [...debts.values()])
  }

  isDue({ message }: Debt): boolean {
    return message.dueMs <= this.#wallMs()
  }

  onAcknowledged(message: Message): void {
    for (const [group, { topics, sinceCreation }] of this.#accounts) {
      if (topics.has(message.topic)) this.#owe(group, message)
      else sinceCreation?.push(message)
    }
  }

  onCreated(group: string): void {
    if (!this.#accounts.has(group)) this.#accountOf(group).sinceCreation = []
  }

  /**
   * The consumer group has named the topic. Nobody can keep a topic for it before that, so it
   * enters with those messages since its creation that are still within the retention period.
   */
  onSubscribed(group: string, topic: string): void {
    const account = this.#accountOf(group)
    account.topics.add(topic)
    for (const message of account.sinceCreation ?? []) {
      if (message.topic !== topic || this.#wallMs() - message.sentMs >= RETENTION_MS) continue
      reached.add(Situation.beforeFirstStart)
      this.#owe(group, message)
    }
    account.sinceCreation = account.sinceCreation?.filter((one) => one.topic !== topic)
  }

  onFailed(group: string, name: string): void {
    const debt = this.#debtOf(group, name)
    if (debt !== undefined) debt.hasFailed = true
  }

  onDeadLetter(group: string, name: string): void {
    const debt = this.#debtOf(group, name)
    if (debt !== undefined) debt.isDeadLetter = true
  }

  /** `before`: the debts that were dead letters when the operator asked for the list. */
  onListed(group: string, names: ReadonlySet<string>, before: readonly Debt[]): void {
    const missing = before.filter(({ message }) => {
      return this.#debtOf(group, message.name) !== undefined && !names.has(message.name)
    })
    ensure(missing.length === 0, `the dead letters ${namesOf(missing)} are gone`)
    for (const name of names) this.onDeadLetter(group, name)
  }

  onResent(group: string): void {
    for (const debt of this.debts(group)) debt.isDeadLetter = false
  }

  onConsumed(group: string, name: string): void {
    const { debts } = this.#accountOf(group)
    const sentMs = debts.get(name)?.message.sentMs ?? Number.POSITIVE_INFINITY
    if (this.#wallMs() - sentMs > RETENTION_MS) reached.add(Situation.oldMessage)
    this.#consumed.add(`${group} ${name}`)
    debts.delete(name)
  }

  /** `filters`: the tags of each running consumer of the topic. Call it around every change. */
  applyFilters(group: string, topic: string, filters: readonly string[]): void {
    for (const debt of filters.length > 0 ? this.debts(group) : []) {
      const { message, isDeadLetter } = debt
      if (message.topic !== topic || isDeadLetter || !this.isDue(debt)) continue
      const { length } = filters.filter((tags) => tags.includes(message.name.charAt(0)))
      if (length === 0) this.#accountOf(group).debts.delete(message.name)
      else if (length < filters.length) reached.add(Situation.contested)
    }
  }

  /** An operator's command has given up these messages, also for a later subscription. */
  giveUp(isMeant: (debt: Debt) => boolean): void {
    for (const [group, account] of this.#accounts) {
      for (const [name, debt] of account.debts) if (isMeant(debt)) account.debts.delete(name)
      account.sinceCreation = account.sinceCreation?.filter((one) => !isMeant(debtOf(group, one)))
    }
  }

  /** Without a topic, the whole consumer group was deleted. */
  onUnsubscribed(group: string, topic?: string): void {
    if (topic === undefined) this.#accounts.delete(group)
    else this.#accounts.get(group)?.topics.delete(topic)
  }

  #owe(group: string, message: Message): void {
    if (this.#consumed.has(`${group} ${message.name}`)) return
    this.#accountOf(group).debts.set(message.name, debtOf(group, message))
  }

  #debtOf(group: string, name: string): Debt | undefined {
    return this.#accounts.get(group)?.debts.get(name)
  }

  #accountOf(group: string): Account {
    return this.#accounts.getOrInsertComputed(group, () => {
      return { debts: new Map(), topics: new Set(), sinceCreation: undefined }
    })
  }
}

function debtOf(group: string, message: Message): Debt {
  return { group, message, hasFailed: false, isDeadLetter: false }
}

export function namesOf(debts: readonly Debt[]): string {
  return `[${debts.map(({ group, message }) => `${message.name} of ${message.topic} for ${group}`).join(', ')}]`
}
