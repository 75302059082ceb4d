/**
 * The end of every sequence: each message has reached each consumer group, or the manual exempts it
 * and the broker's accounting counts it. Stranded messages must arrive once the operator has undone
 * what stranded them, and in the number that the accounting gave.
 */

import type { TopicAccounting } from '@ringledger/protocol'
import { RequestCode } from '@ringledger/protocol'
import { SWITCHED_AFTER_MS } from '../broker/limits.ts'
import { ensure } from '../failure.ts'
import { type Group, namesOf, owed } from './model.ts'
import { CLUSTER } from './script.ts'
import { BROADCASTING_GROUP, FIXED_KINDS, INVISIBLE_MS, type Service } from './service.ts'
import { hasFilter, type Site } from './site.ts'

/** No script has more. */
const MAX_QUEUES = 8
const READ_WRITE = 6
const MAX_ROUNDS = 8

/** The sums over the topics of a consumer group. */
type Figures = Record<'waiting' | 'stranded' | 'expired' | 'newlyExpired' | 'skipped', number>

export class Audit {
  readonly #sites: readonly Site[]
  readonly #services: ReadonlyMap<string, Service>
  readonly #step: (line: string) => Promise<void>
  /** As of the last check. */
  readonly #figures = new Map<Group, Figures>()

  constructor(
    sites: readonly Site[],
    services: ReadonlyMap<string, Service>,
    step: (line: string) => Promise<void>,
  ) {
    this.#sites = sites
    this.#services = services
    this.#step = step
  }

  /** The step `check`: the accounting of the messages that are still on their way. */
  async check(): Promise<void> {
    for (const [site, group] of this.#groups()) {
      if (group.name === BROADCASTING_GROUP) continue
      const figures = await figuresOf(site, group)
      const { waiting, stranded } = figures
      this.#figures.set(group, figures)
      const says = `the accounting of ${group.name} says ${JSON.stringify(figures)}`
      const topics = this.#services.get(group.name)?.topics
      const certain = owed(group).filter(({ message, isDoubtful }) => {
        return message.hasArrived && !isDoubtful && topics?.has(message.topic) !== false
      })
      ensure(
        waiting + stranded >= certain.length,
        `${namesOf(certain)} must be waiting, but ${says}`,
      )
      if (!group.isExact || hasFilter(group.name)) continue
      await site.readDeadLetters()
      const possible = [...group.debts.values()].filter(({ state, message }) => {
        return state === 'waiting' && message.dueMs <= site.broker.loop.wallMs()
      })
      const hidden = possible.filter((debt) => site.model.mayBeStranded(group, debt))
      ensure(
        waiting + stranded <= possible.length,
        `only ${namesOf(possible)} can wait, but ${says}`,
      )
      ensure(stranded <= hidden.length, `only ${namesOf(hidden)} can be stranded, but ${says}`)
    }
  }

  async finish(): Promise<void> {
    // A retry is new when its pop times out, and when a sweep moves it between pull and POP.
    const settledMs = Math.max(INVISIBLE_MS, SWITCHED_AFTER_MS + 1_000) + 200
    for (const line of ['commit', 'age 1', `wait ${settledMs}`]) await this.#step(line)
    for (const line of ['age 0.25', 'doctor overdue']) await this.#step(line)
    const blocked = await this.#changeToPull()
    await this.#drain(true)
    const before = new Map(
      [...this.#figures].map(([group, one]) => [group, progressOf(group, one)]),
    )
    const stranded = new Map(
      [...this.#figures].map(([group, one]) => [group, one.stranded + one.waiting]),
    )
    for (const group of before.keys()) {
      // The broker cannot count for a subscription that it does not know.
      if (group.topics.values().some((state) => state === 'wanted')) before.delete(group)
    }
    const remedies = this.#remedies()
    for (const line of remedies) await this.#step(line)
    const hasExpired = this.#figures.values().some(({ newlyExpired }) => newlyExpired > 0)
    if (remedies.size > 0 || hasExpired || stranded.values().some(Boolean)) await this.#drain(false)
    for (const [, group] of this.#groups()) {
      const figures = this.#figures.get(group)
      if (figures === undefined) continue
      const announced = stranded.get(group) ?? 0
      const arrived = progressOf(group, figures) - (before.get(group) ?? Number.NaN)
      // docs/limitations.md: "Finished messages behind a blocked key can repeat."
      const repeats = group.repeats - (blocked.get(group) ?? group.repeats)
      const isRight =
        arrived - repeats <= announced && (hasFilter(group.name) || arrived >= announced)
      const what = `${arrived} messages for ${group.name} were out of reach`
      ensure(isRight || !before.has(group), `${what}, and the accounting said ${announced}`)
      checkLosses(group, figures)
    }
    for (const line of [`stop ${BROADCASTING_GROUP}`, 'age 0.25', 'doctor consumed'])
      await this.#step(line)
  }

  /** Returns the consumer groups in key order whose keys stay blocked, with their repeats until then. */
  async #changeToPull(): Promise<Map<Group, number>> {
    const blocked = new Map<Group, number>()
    for (const service of this.#services.values()) {
      if (!this.#leavesRetries(service)) continue
      const byKey = this.#sites.filter(({ model }) => {
        return model.groupConfigs.get(service.group)?.attributes['order.level'] === 'key'
      })
      // docs/limitations.md: "Resolve blocked keys and stop the consumers before such a change"
      if (byKey.length > 0) await this.#step(`consume ${service.group}`)
      for (const { model } of byKey) {
        const group = model.groups.get(service.group)
        if (group && owed(group).some(({ place }) => place !== 'retry'))
          blocked.set(group, group.repeats)
      }
      await this.#step(`consume ${service.group} as=pull`)
    }
    return blocked
  }

  /**
   * "Lite pull consumers read no retry topic: retries wait for a push or POP consumer." They move
   * to gRPC consumers when those have "asked the leader for messages", which needs a route.
   */
  #leavesRetries({ group: name, kind }: Service): boolean {
    if (kind !== 'grpc') return kind === 'litePull'
    return this.#groups().some(([{ model }, group]) => {
      // An unacknowledged pop may have become a retry before its topic was deleted.
      const retries = group.debts
        .values()
        .filter(({ place, message }) => place === 'retry' || message.isDeleted)
      return group.name === name && retries.some((debt) => model.mayBeStranded(group, debt))
    })
  }

  *#groups(): Generator<[Site, Group]> {
    for (const site of this.#sites) {
      for (const group of site.model.groups.values()) yield [site, group]
    }
  }

  async #drain(mayStrand: boolean): Promise<void> {
    for (let round = 1; ; round++) {
      const names = new Set(this.#groups().map(([, { name }]) => name))
      for (const name of names) await this.#step(`consume ${name}`)
      await this.#step('check')
      const problems = this.#groups().map((pair) => this.#unfinished(...pair, mayStrand))
      const problem = problems.find(Boolean)
      if (problem === undefined) return
      ensure(round < MAX_ROUNDS, problem)
      await this.#step('wait 700')
    }
  }

  #unfinished({ model }: Site, group: Group, mayStrand: boolean): string | undefined {
    const missing = owed(group).filter((debt) => !mayStrand || !model.mayBeStranded(group, debt))
    const { waiting = 0, stranded = 0, newlyExpired = 0 } = this.#figures.get(group) ?? {}
    if (missing.length > 0) return `${group.name} never gets ${namesOf(missing)}`
    // Retries of the other kind "also wait while `%RETRY%<consumer group>` is not readable".
    if (mayStrand && model.holdsRetries(group)) return undefined
    if (waiting > 0) return `${waiting} messages wait for ${group.name}, which gets none`
    if (stranded > 0 && !mayStrand) return `${stranded} messages of ${group.name} stay stranded`
    if (newlyExpired > 0 && !mayStrand) return `${group.name} never passes its expired messages`
    return undefined
  }

  #remedies(): Set<string> {
    const lines = new Set<string>()
    for (const [at, { model }] of this.#sites.entries()) {
      if (model.settings.brokerPermission !== READ_WRITE) {
        lines.add(`restart broker=${at} brokerPermission=${READ_WRITE}`)
      }
      for (const group of model.groups.keys().filter((name) => model.lacksGroup(name))) {
        lines.add(`mqadmin updateSubGroup -c ${CLUSTER} -g ${group}`)
      }
      for (const [topic, { readQueueNums, perm }] of model.topics) {
        const isHidden = model.messages
          .values()
          .some((one) => one.topic === topic && one.queuesBound > readQueueNums)
        if (!isHidden && perm === READ_WRITE) continue
        const queues = isHidden ? `-r ${MAX_QUEUES}` : ''
        lines.add(`mqadmin updateTopic -c ${CLUSTER} -t ${topic} -p ${READ_WRITE} ${queues}`)
      }
      for (const [group, { consumeEnable, retryQueueNums }] of model.groupConfigs) {
        if (consumeEnable && retryQueueNums > 0) continue
        lines.add(
          `mqadmin updateSubGroup -c ${CLUSTER} -g ${group} -s true -q ${retryQueueNums || 1}`,
        )
      }
    }
    return lines
  }
}

async function figuresOf(
  { admin, broker, model }: Site,
  { name, topics }: Group,
): Promise<Figures> {
  type Accounting = { isComplete: boolean; topics: TopicAccounting[] }
  // Without the consumer group, a broker group counts only the topics that it is asked for.
  const known = [...topics].flatMap(([topic, state]) => (state === 'subscribed' ? topic : []))
  const topicList = [...known, `%RETRY%${name}`].join(';')
  const ext = { consumerGroup: name, ...(model.lacksGroup(name) && { topicList }) }
  const request = { code: RequestCode.GET_MESSAGE_ACCOUNTING, ext }
  let accounting = await admin.read<Accounting>(broker.address, request)
  for (let attempt = 0; accounting?.isComplete === false && attempt < 20; attempt++) {
    accounting = await admin.read<Accounting>(broker.address, request)
  }
  ensure(accounting?.isComplete === true, `${broker.name} has no accounting of ${name}`)
  broker.say('accounting', JSON.stringify(accounting.topics))
  const sums = { waiting: 0, stranded: 0, expired: 0, newlyExpired: 0, skipped: 0 }
  for (const { newlyExpired } of accounting.topics) sums.newlyExpired += newlyExpired
  for (const { topic, waiting, stranded, expired, skipped, isUpperBound } of accounting.topics) {
    const mayBeFiltered = hasFilter(name) && !topic.startsWith('%') && waiting > 0
    ensure(isUpperBound || !mayBeFiltered, `the figures of ${name} are not called upper bounds`)
    sums.waiting += waiting
    sums.expired += expired
    sums.skipped += skipped
    for (const { messages } of stranded) sums.stranded += messages
  }
  return sums
}

/** Grows with each message that stops waiting. */
function progressOf({ deliveries, deadLetters }: Group, { expired }: Figures): number {
  return deliveries + deadLetters + expired
}

function checkLosses(group: Group, figures: Figures): void {
  const says = `the accounting of ${group.name} says ${JSON.stringify(figures)}`
  const lost = [...group.debts.values()].filter(({ state, isDoubtful, exemptions, failures }) => {
    // Counted from the "first offset in the topic or lite topic", which a pop stores.
    if (FIXED_KINDS[group.name] === 'lite' && failures === 0) return false
    return state === 'waiting' && !isDoubtful && exemptions.values().every((one) => one.countedAs)
  })
  const { expired, skipped } = figures
  ensure(expired + skipped >= lost.length, `${namesOf(lost)} never came, but ${says}`)
  for (const figure of ['expired', 'skipped'] as const) {
    const own = lost.filter(({ exemptions }) => {
      return exemptions.values().every(({ countedAs }) => countedAs === figure)
    })
    ensure(figures[figure] >= own.length, `${namesOf(own)} ${figure}, but ${says}`)
    const atMost = group.isExact ? group.atMost[figure] : Number.POSITIVE_INFINITY
    ensure(figures[figure] <= atMost, `at most ${atMost} ${figure}, but ${says}`)
  }
}
