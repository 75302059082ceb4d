/**
 * Judges what the operator sees of the whole cluster, in both directions: `consumerProgress` and
 * `doctor` show every undelivered message, and nothing for which the script has given no cause.
 */
import { isDeepStrictEqual } from 'node:util'
import type { Finding } from '../../../packages/mqadmin/src/doctor/facts/facts.ts'
import type { Account } from '../../../packages/mqadmin/src/queries/consumer-groups.ts'
import { ensure } from '../failure.ts'
import { certainDebts, possibleDebts } from './backlogs.ts'
import type { Cluster } from './cluster.ts'
import { type Debt, type Group, namesOf } from './model.ts'
import type { Step } from './script.ts'
import { BROADCASTING_GROUP, type Service } from './service.ts'
import type { Site } from './site.ts'

/** "A consumer group's oldest unconsumed message is at least 10 min old". */
const BEHIND_MS = 10 * 60_000
/** By the holder of the log: the finding that needs the same messages to exist. */
const HOLDER_KINDS = {
  consumerGroup: 'groupBehind',
  deadLetters: 'deadLetters',
  abandonedTransactions: 'transactionsAbandoned',
  openTransactions: 'transactionsWithoutProducer',
}
const BACKLOG_KINDS = ['nobodyConsumes', 'groupBehind', 'messagesStranded', 'messagesExpireSoon']

/**
 * `overdue`: no consumer has run for 10 min, so retries are old too. `consumed`: the consumers
 * have got everything, so not even a duplicate or a filtered message is left.
 */
export type Phase = 'running' | 'overdue' | 'consumed'

interface Backlog {
  readonly site: Site
  readonly group: Group
  readonly certain: readonly Debt[]
  readonly possible: readonly Debt[]
}

export class Reports {
  readonly #cluster: Cluster
  readonly #sites: readonly Site[]
  readonly #services: ReadonlyMap<string, Service>
  /** The kinds of findings about settings for which a step has given a cause. */
  readonly #provoked = new Set<string>()

  constructor(cluster: Cluster, sites: readonly Site[], services: ReadonlyMap<string, Service>) {
    this.#cluster = cluster
    this.#sites = sites
    this.#services = services
  }

  onCommand(step: Step): void {
    if (step.words.some((word) => word.startsWith('+quota.'))) this.#provoked.add('quota')
    if (!step.flag('-b')?.startsWith('@')) return
    if (step.word(0).endsWith('User')) this.#provoked.add('usersDiffer')
    if (/User$|Acl$/.test(step.word(0))) this.#provoked.add('aclsDiffer')
    if (step.word(0).endsWith('Quota')) this.#provoked.add('quotasDiffer')
  }

  async check(phase: Phase): Promise<void> {
    for (const site of this.#sites) await site.readGroups()
    const backlogs = this.#sites.flatMap((site) => {
      return Array.from(site.model.groups.values(), (group) => this.#backlogOf(site, group, phase))
    })
    for (const [name, own] of Map.groupBy(backlogs, ({ group }) => group.name)) {
      await this.#checkProgress(name, own)
    }
    const { findings } = await this.#cluster.doctor()
    const letters = backlogs.filter((one) => pendingLetters(one).length > 0)
    await this.#readDeadLetters()
    for (const finding of findings) {
      const { kind, problem } = finding
      ensure(this.#hasCause(finding, backlogs), `doctor raises a false alarm ${kind}: ${problem}`)
    }
    for (const backlog of backlogs) this.#requireFinding(backlog, findings, phase)
    for (const { group } of letters) {
      const isNamed = findings.some((one) => one.kind === 'deadLetters' && one.group === group.name)
      ensure(isNamed, `doctor is silent about the dead letters of ${group.name}`)
    }
  }

  /** "Broadcasting consumers have no accounting." */
  #backlogOf(site: Site, group: Group, phase: Phase): Backlog {
    if (group.name === BROADCASTING_GROUP || phase === 'consumed') {
      return { site, group, certain: [], possible: [] }
    }
    const topics = this.#services.get(group.name)?.topics
    const certain = certainDebts(this.#sites, group).filter(({ message }) => {
      return message.hasArrived && topics?.has(message.topic) !== false
    })
    return { site, group, certain, possible: possibleDebts(group) }
  }

  /** A pop that times out may become one at any moment. */
  async #readDeadLetters(): Promise<void> {
    for (const site of this.#sites) await site.readDeadLetters()
  }

  async #checkProgress(name: string, backlogs: readonly Backlog[]): Promise<void> {
    const { exitCode, output } = await this.#cluster.mqadmin([
      'consumerProgress',
      '-g',
      name,
      '--json',
    ])
    ensure(exitCode === 0 && output.startsWith('{'), `consumerProgress fails or warns: ${output}`)
    const progress: { diffTotal: number; accounting: Account[] } = JSON.parse(output)
    await this.#readDeadLetters()
    let [lowestLag, highestLag] = [0, 0]
    for (const { site, group, certain, possible } of backlogs) {
      const accounts = progress.accounting.filter(({ broker }) => broker === site.broker.name)
      const stranded = sumOf(accounts.flatMap((one) => one.stranded.map((part) => part.messages)))
      const shown = stranded + sumOf(accounts.map(({ waiting }) => waiting))
      const says = `consumerProgress shows ${shown} for ${name} on ${site.broker.name}`
      const atLeast = certain.filter(isWaiting)
      const atMost = group.isExact || possible.length === 0 ? possible.length : Infinity
      ensure(shown >= atLeast.length, `${namesOf(atLeast)} must be waiting, but ${says}`)
      ensure(shown <= atMost, `only ${namesOf(possible)} can wait, but ${says}`)
      lowestLag += Math.max(0, atLeast.length - stranded)
      highestLag += atMost
    }
    const { diffTotal } = progress
    ensure(diffTotal >= lowestLag, `the total lag of ${name} is ${diffTotal}, below ${lowestLag}`)
    ensure(diffTotal <= highestLag, `the total lag of ${name} is ${diffTotal}, above ${highestLag}`)
  }

  #requireFinding(backlog: Backlog, findings: readonly Finding[], phase: Phase): void {
    const { site, group } = backlog
    const kinds = findings.filter((one) => isAbout(one, backlog)).map(({ kind }) => kind)
    const whose = `of ${group.name} on ${site.broker.name}`
    const waiting = backlog.certain.filter(isWaiting)
    const stranded = waiting.filter(({ place, message }) => {
      return place === 'queue' && site.model.isClosed(group, message.topic)
    })
    const isCalledStranded = stranded.length === 0 || kinds.includes('messagesStranded')
    ensure(isCalledStranded, `doctor does not call ${namesOf(stranded)} ${whose} stranded`)
    const old = waiting.filter(({ place, message: { arrivedMs = Infinity } }) => {
      const isOld = this.#cluster.loop.wallMs() - arrivedMs > BEHIND_MS
      return isOld && (place === 'queue' || phase === 'overdue')
    })
    const isReported = old.length === 0 || kinds.some((kind) => BACKLOG_KINDS.includes(kind))
    ensure(isReported, `doctor is silent about ${namesOf(old)} ${whose}`)
  }

  #hasCause(finding: Finding, backlogs: readonly Backlog[]): boolean {
    const { topic, group: name = '' } = finding
    const kind = finding.kind === 'logKept' ? HOLDER_KINDS[finding.cause] : finding.kind
    if (
      ['topicsDiffer', 'consumerGroupsDiffer', 'quotasDiffer'].includes(kind) &&
      (topic || name)
    ) {
      const [first, second] = this.#sites.map(({ model }) => {
        return topic ? model.topics.get(topic)?.attributes : model.groupConfigs.get(name)
      })
      return !isDeepStrictEqual(first, second)
    }
    if (kind === 'consumerRejected' || kind === 'producerRejected') {
      const { rejections, loop } = this.#cluster
      const timesMs = rejections.flatMap(({ request, atMs }) =>
        request.includes(topic ?? name) ? atMs : [],
      )
      // "5 times", "after 15 s", "ends 5 to 35 s after the last one", with margins for the transit.
      const lastMs = timesMs.at(-1) ?? 0
      return timesMs.length >= 5 && lastMs - timesMs[0] >= 14_000 && loop.nowMs - lastMs <= 40_000
    }
    if (kind === 'repeatedElections' && finding.cause === 'crashes') {
      const { nodes = [] } = this.#cluster.brokers.find((one) => one.name === finding.broker) ?? {}
      const named = nodes.filter((node) => finding.replicas?.includes(node.name))
      return named.length >= 2 && named.every(({ hasCrashed }) => hasCrashed)
    }
    if (kind === 'transactionsWithoutProducer') {
      return this.#sites.some(({ model }) =>
        model.messages.values().some(({ dueMs }) => dueMs === Number.POSITIVE_INFINITY),
      )
    }
    if (kind === 'transactionsAbandoned') {
      return this.#sites.some(({ model }) =>
        model.messages.values().some((one) => one.isUnresolved),
      )
    }
    if (kind === 'deadLetters') {
      return backlogs.some(({ group }) => group.name === name && mayHaveLetters(group))
    }
    const backlog = backlogs.find((one) => isAbout(finding, one))
    if (backlog === undefined || kind === 'quota') return this.#provoked.has(kind)
    const { site, group, possible } = backlog
    if (kind === 'keyBlocked') {
      const isOrdered = site.model.groupConfigs.get(name)?.consumeMessageOrderly === true
      return isOrdered && possible.some(({ failures }) => failures > 0 || !group.isExact)
    }
    if (kind === 'messagesExpired') return possible.some(({ message }) => message.leftQueue)
    if (kind !== 'messagesStranded') return BACKLOG_KINDS.includes(kind) && possible.length > 0
    // A duplicate may be anywhere.
    return possible.some((debt) => {
      return site.model.mayBeStranded(group, group.isExact ? debt : { ...debt, place: 'inFlight' })
    })
  }
}

function isAbout({ group: name, problem }: Finding, { site, group }: Backlog): boolean {
  return name === group.name && problem.includes(site.broker.name)
}

function isWaiting({ state }: Debt): boolean {
  return state === 'waiting'
}

function pendingLetters({ site: { model }, group }: Backlog): Debt[] {
  if (!group.isExact || !model.groupConfigs.has(group.name)) return []
  return [...group.debts.values()].filter(
    ({ state, message }) => state === 'dead' && (model.keepsPending || !model.isOld(message)),
  )
}

function mayHaveLetters({ debts, isExact }: Group): boolean {
  return debts.values().some(({ state, failures }) => (isExact ? state === 'dead' : failures > 0))
}

function sumOf(counts: readonly number[]): number {
  return counts.reduce((sum, count) => sum + count, 0)
}
