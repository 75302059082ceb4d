/** Runs `mqadmin`, and tells the books what the manual says that a command gives up. */
import { ensure } from '../../failure.ts'
import type { Cluster } from '../cluster.ts'
import { CLUSTER, Step } from '../script.ts'
import { reached } from '../suspects.ts'
import type { Books, Debt } from './books.ts'
import { type Consumers, ORDERED_GROUP } from './consumers.ts'
import type { Disks } from './disks.ts'
import { Situation } from './situations.ts'

/** A command fails during an election, and a deletion for as long as a crashed consumer counts. */
const PATIENCE_MS = 200_000
const PAUSE_MS = 2_000

export class Operator {
  readonly #cluster: Cluster
  readonly #books: Books
  readonly #consumers: Consumers
  readonly #disks: Disks
  /** Whether the segments are gone in which a dead letter was first listed. */
  readonly #letters = new Map<Debt, () => boolean>()
  #hasAbandoned = false

  constructor(cluster: Cluster, books: Books, consumers: Consumers, disks: Disks) {
    this.#cluster = cluster
    this.#books = books
    this.#consumers = consumers
    this.#disks = disks
  }

  /** Repeats the command until it succeeds. Returns its output. */
  async insist(line: string): Promise<string> {
    const { loop } = this.#cluster
    for (const endMs = loop.nowMs + PATIENCE_MS; ; await loop.pass(PAUSE_MS)) {
      const { exitCode, output } = await this.#cluster.mqadmin(line.split(' '))
      if (exitCode === 0) return output
      ensure(loop.nowMs < endMs, `${line} keeps failing: ${output}`)
    }
  }

  async create(group: string): Promise<void> {
    const order = group === ORDERED_GROUP ? ' -o true' : ''
    await this.insist(`updateSubGroup -c ${CLUSTER} -g ${group}${order}`)
    this.#books.onCreated(group)
  }

  /** docs/concepts/delivery.md: "To make a topic known in advance, reset the offsets in it." */
  async subscribe(group: string, topic: string): Promise<void> {
    await this.create(group)
    if (this.#books.topicsOf(group).includes(topic)) return
    await this.insist(`resetOffsetByTime -g ${group} -t ${topic} -s now`)
    this.#books.giveUp((debt) => debt.group === group && debt.message.topic === topic)
    this.#books.onSubscribed(group, topic)
  }

  /** Every known dead letter must be listed. Returns the names in the list. */
  async listDeadLetters(group: string): Promise<Set<string>> {
    const before = this.#books.debts(group).filter(({ isDeadLetter }) => isDeadLetter)
    const { letters } = await this.#read(`deadLetterList -g ${group} --limit 10000`)
    const names = new Set<string>(letters.map(({ body }) => body))
    this.#books.onListed(group, names, before)
    for (const debt of this.#books.debts(group)) {
      if (!debt.isDeadLetter) continue
      const broker = this.#cluster.brokers.find(({ name }) => {
        return letters.some((one) => one.body === debt.message.name && one.broker === name)
      })
      if (broker === undefined) continue
      const isGone = this.#letters.getOrInsertComputed(debt, () => this.#disks.watch(broker))
      if (isGone()) reached.add(Situation.movedLetter)
      if (!before.includes(debt)) reached.add(Situation.usedRetries)
    }
    return names
  }

  /** It fails on a disk without a reserve, which must lose nothing either. */
  async resend(group: string, mode: string): Promise<void> {
    await this.listDeadLetters(group)
    await this.#cluster.mqadmin(['resendDeadLetters', '-g', group, '-m', mode, '--yes'])
    this.#books.onResent(group)
  }

  async abandon(): Promise<void> {
    this.#hasAbandoned = true
    await this.#cluster.mqadmin(['abandonedTransactions', '-c', CLUSTER, '--abandon', 'P'])
  }

  /** Only after `abandon`: a broker abandons no transaction that its producer would commit. */
  async resume(): Promise<void> {
    if (this.#hasAbandoned) await this.insist(`abandonedTransactions -c ${CLUSTER} --resume`)
  }

  /** Runs a command that gives up messages, from a script or from a rejected send. */
  async giveUp(line: string): Promise<void> {
    const [books, command] = [this.#books, new Step(line)]
    const [group = '', topic] = [command.flag('-g'), command.flag('-t')]
    const isOfTopic = (debt: Debt, owner = group): boolean =>
      debt.group === owner &&
      (topic === `%RETRY%${group}` ? debt.hasFailed : debt.message.topic === topic) &&
      books.isDue(debt) &&
      !debt.isDeadLetter
    switch (command.verb) {
      case 'deleteSubGroup':
        await this.#consumers.stop(group, '', false)
        await this.insist(line)
        return books.onUnsubscribed(group)
      case 'deleteGroupOffset':
        await this.insist(line)
        books.giveUp(
          (debt) => debt.group === group && debt.message.topic === topic && !debt.isDeadLetter,
        )
        return books.onUnsubscribed(group, topic)
      case 'skipAccumulatedMessage':
        await this.insist(line)
        return books.giveUp(isOfTopic)
      case 'purgeTopic':
        await this.insist(line)
        return books.giveUp((debt) => isOfTopic(debt, debt.group))
      case 'discardDeadLetters': {
        // Running consumers would make further dead letters between the list and the command.
        await this.#consumers.stop(group, '', false)
        const names = await this.listDeadLetters(group)
        await this.insist(line)
        return books.giveUp((debt) => debt.group === group && names.has(debt.message.name))
      }
      case 'abandonedTransactions': {
        const { transactions } = await this.#read(line)
        const names = new Set(transactions.map(({ messageId }) => messageId))
        return books.giveUp(({ message }) => names.has(message.name))
      }
      case 'deleteConsumedCommitLog':
        await this.#cluster.mqadmin(line.split(' '))
        // It gives up only the topics that a created consumer group has not named yet.
        return books.giveUp((debt) => !books.topicsOf(debt.group).includes(debt.message.topic))
      default:
        throw new Error(`the books do not know the command ${line}`)
    }
  }

  async #read(line: string) {
    const output = await this.insist(`${line} --json`)
    return JSON.parse(/^\{.*\}$/ms.exec(output)?.[0] as string)
  }
}
