/**
 * One broker group of a run, with its own faults, and clients that use only this broker group.
 * After the faults have ended it demands liveness: everything is delivered, the idle brokers stop
 * writing, and they free their disks when the retention period has passed.
 */

import type { Random } from '@ringledger/base'
import { liteQueueOf } from '../../../packages/broker/src/service/common/topics/lite-names.ts'
import { snapshotParts } from '../../../packages/store/src/state/snapshot.ts'
import type { BrokerStore } from '../../../packages/store/src/store/broker-store.ts'
import { Ending } from '../ending.ts'
import { ensure } from '../failure.ts'
import type { SimNetwork } from '../network.ts'
import { Bucket } from './backup/bucket.ts'
import { Clocks } from './clocks.ts'
import { awaitNoProblem, type Model, type Phase, type Shared } from './environment.ts'
import type { EventLoop } from './event-loop.ts'
import { checkIndex, checkRestoredState, checkSameState, unrepairedIn } from './final-checks.ts'
import { keepDisksFull } from './full-disks.ts'
import { GrayEpisode } from './gray/episode.ts'
import { balanceGroupAddress, restartOneByOne } from './group-address.ts'
import { History, QueueReader, Topic } from './history.ts'
import { releaseHolders, SlowConsumer } from './kept-log.ts'
import { KeptMessages, keptBytesOf } from './kept-messages.ts'
import { KeyClients } from './keys/key-clients.ts'
import { WINDOW } from './limits.ts'
import type { NameServers } from './name-servers.ts'
import { AwkwardNames } from './names/awkward-names.ts'
import { type Cluster, Nemesis, UsedRatio } from './nemesis.ts'
import { SimNode } from './node.ts'
import { Operator } from './operator.ts'
import { LockingConsumers, OrderedConsumers } from './ordered-consumers.ts'
import type { Peers } from './peers.ts'
import { PopConsumers } from './pop-consumers.ts'
import { Procedures } from './procedures.ts'
import { FAR_MS, LITE_TOPICS, Producers } from './producers.ts'
import { type PullConsumer, startPullConsumers } from './pull-consumers.ts'
import { QuotaTenant } from './quota-tenant.ts'
import { hasDefaultRetention } from './retention-modes.ts'
import { brokerNameOf, type Scenario } from './settings.ts'
import type { Wires } from './sockets.ts'
import { StalledClients } from './stalled-clients.ts'
import { SiteNode, SiteWitness } from './standby/site-node.ts'
import { CommittedLog } from './tiered/committed-log.ts'
import { Tiering } from './tiered/tiering.ts'
import { Timelines } from './timelines.ts'
import { UnsyncedEpisode } from './unsynced/episode.ts'
import { SimWitness } from './witness.ts'

/** Longer than every period at which a broker saves something in the simulation. */
const SILENCE_MS = 2_500
const PAST_RETENTION_MS = 80 * 3_600_000
/** Besides what snapshots and timer messages need. */
const KEPT_SEGMENTS = 2
/** Pending messages move once they are at most a quarter of what can be deleted. */
const KEPT_PER_TIMER_BYTE = 4
const TIMER_OVERHEAD_BYTES = 400
/** A snapshot of the tables, and the distance to the next one. */
const SNAPSHOTS_BYTES = 32 * 1024
/** The same in multiples of a larger snapshot, as with the topics of several broker groups. */
const KEPT_PER_SNAPSHOT_BYTE = 17

export class BrokerGroup implements Cluster {
  readonly name: string
  readonly scenario: Scenario
  readonly names: readonly string[]
  readonly random: Random
  readonly loop: EventLoop
  readonly network: SimNetwork
  readonly wires: Wires
  readonly nameServers: NameServers
  readonly clocks: Clocks
  readonly bucket: Bucket | undefined
  readonly committedLog: CommittedLog | undefined
  readonly tiering: Tiering | undefined
  readonly keys: KeyClients | undefined
  readonly history: History
  readonly nodes: readonly SimNode[]
  readonly witness: SimWitness | undefined
  readonly siteWitnesses: readonly SiteWitness[]
  readonly nemesis: Nemesis
  phase: Phase = 'setup'
  /** The lasting fault of another broker group may keep their common clients running for long. */
  commonClientsHaveLeft: Promise<void> | undefined
  readonly #shared: Shared
  /** Of its lines in the trace. */
  readonly #prefix: string

  constructor(shared: Shared, scenario: Scenario, peers: Peers) {
    this.#shared = shared
    this.name = brokerNameOf(scenario)
    this.#prefix = scenario.groups > 1 ? `${this.name}: ` : ''
    this.scenario = scenario
    this.random = shared.random
    this.loop = shared.loop
    this.wires = shared.wires
    this.nameServers = shared.nameServers
    this.clocks = new Clocks(this.loop)
    const isUploaded = (key: string): boolean => this.bucket?.has(key) === true
    const log = scenario.tiering && new CommittedLog(this, isUploaded)
    this.committedLog = log
    this.bucket = scenario.backup && new Bucket(this, scenario.backup, log)
    this.history = new History(this.loop, this.clocks, scenario.limits[WINDOW] as number)
    this.network = peers.connect(
      scenario,
      (at) => this.nodes[at] ?? this.witness ?? this.siteWitnesses[at - scenario.nodes],
    )
    const Node = scenario.standby ? SiteNode : SimNode
    this.nodes = Array.from({ length: scenario.nodes }, (_, at) => new Node(this, at))
    this.witness = scenario.hasWitness ? new SimWitness(this) : undefined
    const sites = scenario.standby?.witnessSites ?? []
    this.siteWitnesses = sites.map((_, at) => new SiteWitness(this, scenario.nodes + at))
    this.names = this.nodes.map(({ name }) => name)
    this.nemesis = new Nemesis(this)
    this.tiering = log && new Tiering(this, log, this.bucket as Bucket, () => this.#settle())
    this.keys = scenario.keys && new KeyClients(this, scenario.keys)
    balanceGroupAddress(this)
  }

  get leader(): SimNode | undefined {
    return this.nodes.find(({ isServing }) => isServing)
  }

  say(who: string, text: string): void {
    this.#shared.say(this.#prefix + who, text)
  }

  count(what: string): void {
    this.#shared.count(what)
  }

  /** Resolves when all replicas are admitted. */
  start(): Promise<void> {
    for (const node of [...this.nodes, ...this.siteWitnesses]) node.start()
    this.witness?.start()
    this.network.start()
    return this.#await(() => this.#lagging())
  }

  async setUp(): Promise<Operator> {
    const operator = new Operator(this)
    let isSetUp = false
    this.loop.spawn(this.loop.director, async () => {
      await operator.setUp()
      isSetUp = true
    })
    await this.#await(() => (isSetUp ? undefined : 'topics cannot be created'))
    return operator
  }

  /** Runs the clients under faults, and checks the result. */
  async work(operator: Operator): Promise<Timelines> {
    const hasTinyBudget = this.scenario.broker.clientMemorySizeBytes !== undefined
    const stalled = hasTinyBudget ? new StalledClients(this, this.nodes) : undefined
    if (stalled !== undefined) await stalled.start()
    this.#enter('trouble')
    const producers = new Producers(this)
    const pulls = startPullConsumers(this)
    const others = [new PopConsumers(this), new OrderedConsumers(this), new LockingConsumers(this)]
    const models: Model[] = [operator, producers, ...pulls, ...others]
    if (hasDefaultRetention(this.scenario)) {
      new SlowConsumer(this)
      models.push(new KeptMessages(this))
    }
    operator.start()
    await this.#endure(models, stalled)
    this.#checkReplicas(operator, pulls)
    const timelines = new Timelines(this)
    timelines.check(this.leader as SimNode)
    if (this.scenario.hasQuotas) {
      await new QuotaTenant(this, this.leader as SimNode).run(operator)
      await this.#settle()
    }
    return timelines
  }

  /** The same faults and ageing, for a broker group without clients of its own. */
  async workForOthers(othersHaveLeft: Promise<void>): Promise<void> {
    this.#enter('trouble')
    await this.#endure([])
    this.#checkReplicas(undefined, [])
    await othersHaveLeft
    if (this.tiering !== undefined) {
      await this.tiering.drill()
      if (this.scenario.hasProcedures) await this.#followManual(undefined)
    }
    await this.#expire()
    this.#checkReplicas(undefined, [])
  }

  async #endure(own: readonly Model[], stalled?: StalledClients): Promise<void> {
    const { nemesis, bucket, tiering } = this
    const episode = this.scenario.gray && new GrayEpisode(this, this.scenario.gray)
    const names = this.scenario.fileSystems && new AwkwardNames(this)
    const models = [...own, tiering, episode, this.keys, names].filter((one) => one !== undefined)
    this.network.troubled = true
    if (bucket !== undefined) this.loop.spawn(this.loop.director, () => bucket.keepRestoring())
    const stalls = this.scenario.unsynced && new UnsyncedEpisode(this, () => this.#settle())
    await ((episode ?? stalls)?.run() ?? this.#strikeRepeatedly())
    this.#enter('calm')
    nemesis.healAll()
    const freeDisks = keepDisksFull(this)
    // Until the last stall has ended, a request without a response can still take effect.
    await this.loop.pass(SILENCE_MS)
    const missing = (): string | undefined => models.map((one) => one.missing()).find(Boolean)
    await this.#await(() => this.#lagging() ?? missing() ?? this.openTransactions())
    if (freeDisks !== undefined) await freeDisks()
    episode?.stop()
    this.#enter('idle')
    if (stalled !== undefined) await stalled.stop()
    if (episode !== undefined) await this.commonClientsHaveLeft
    await this.#await(() => this.#unrepaired())
    // docs/operate/quotas.md: "After a failover, every quota starts full."
    if (episode && this.scenario.hasQuotas) await episode.awaitPreferredLeader()
    await this.#awaitSilence()
    for (const { name, store } of this.members) names?.check(name, store as BrokerStore)
  }

  async #strikeRepeatedly(): Promise<void> {
    const { nemesis } = this
    for (const endMs = this.loop.nowMs + this.scenario.faultPhaseMs; this.loop.nowMs < endMs;) {
      await this.loop.pass(1 + this.random() * 2 * this.scenario.faultMs)
      nemesis.strike()
    }
    await this.loop.pass(this.random() * 1_000)
    await restartOneByOne(this, nemesis, () => this.#await(() => this.#lagging()))
  }

  /** The manual's procedures, then the end of the retention period. */
  async age(operator: Operator, timelines: Timelines): Promise<void> {
    if (this.tiering !== undefined) await this.tiering.drill()
    if (this.scenario.hasProcedures) await this.#followManual(operator)
    await this.#expire()
    this.#checkReplicas(operator, [])
    await timelines.request(this.leader as SimNode)
  }

  /** For a broker group that has run no clients of its own. */
  async checkAtRest(): Promise<void> {
    await this.#awaitSilence()
    this.#checkReplicas(undefined, [])
  }

  /** On the store that the run has left, with its users, open pops and timer messages. */
  async #followManual(operator: Operator | undefined): Promise<void> {
    const procedures = new Procedures(this, this.nemesis, this.bucket)
    if (operator === undefined) await new Operator(this).admitApplications()
    await procedures.run(
      () => this.#settle(),
      (continues) => this.tiering?.work(continues),
    )
    // After an offset reset, all consumers read the topic again, perhaps from a slow disk.
    // docs/concepts/delivery.md: "reaches every subscribed consumer group within the retention
    // period"
    await this.#await(
      () => this.#lagging() ?? procedures.missing() ?? this.tiering?.missing(),
      () => procedures.consumedCount,
    )
    procedures.stop()
    if (this.tiering !== undefined) await this.tiering.adopt()
    await this.#awaitSilence()
    this.#checkReplicas(operator, [])
  }

  #enter(phase: Phase): void {
    this.phase = phase
    this.say('world', `${phase} after ${this.loop.events} events`)
    this.tiering?.onPhase(phase)
    if (phase === 'trouble') this.keys?.start()
  }

  #settle(): Promise<void> {
    return this.#await(() => this.#lagging() ?? this.#behind())
  }

  #await(problem: () => string | undefined, progress?: () => number): Promise<void> {
    const named = (): string | undefined => {
      const found = problem()
      return found && this.#prefix + found
    }
    return awaitNoProblem(this.loop, named, progress)
  }

  /** The replicas that the leader counts as members. */
  get members(): SimNode[] {
    const leader = this.nodes.find(({ isServing }) => isServing)
    const listed = leader?.process?.broker?.agent.context.role.members ?? []
    if (listed.length === 0) return this.nodes.slice(0, this.scenario.members)
    return this.nodes.filter(({ name }) => listed.some(({ id }) => id === name))
  }

  #lagging(): string | undefined {
    const leaders = this.nodes.filter(({ isServing }) => isServing)
    if (leaders.length !== 1) return `${leaders.length} replicas lead`
    const late = this.members.find(({ process }) => {
      return !process?.isStarted || process.isClosing || !process.registration?.isAdmitted
    })
    return late ? `${late.name} is not admitted` : this.witness?.problem
  }

  /** Includes those whose send got no response: producers must stay until these are checked. */
  openTransactions(): string | undefined {
    // A drained broker group has stopped for good.
    if (this.nodes.every(({ process }) => process === undefined)) return undefined
    const leader = this.nodes.find(({ isServing }) => isServing)
    const count = leader?.process?.broker?.agent.services.transactions.openCount
    if (count === undefined) return 'no leader counts the open transactions'
    return count === 0 ? undefined : `${count} transactions stay open`
  }

  async #awaitSilence(): Promise<void> {
    const changes = new Map<SimNode, number>()
    let last = { name: '', atMs: this.loop.nowMs }
    await this.#await(() => {
      const { nowMs } = this.loop
      for (const node of this.members) {
        if (changes.get(node) !== node.diskChanges) last = { name: node.name, atMs: nowMs }
        changes.set(node, node.diskChanges)
      }
      const writing = nowMs - last.atMs < SILENCE_MS && `${last.name} writes although it is idle`
      // An expiring record is a write too, and must not hide what the bucket lacks at that moment.
      const problems = [writing, this.#lagging() ?? this.#behind() ?? this.bucket?.missing()]
      return problems.filter(Boolean).join('; ') || undefined
    })
  }

  #unrepaired(): string | undefined {
    for (const { name, store, corruptUnits } of this.members) {
      if (corruptUnits.size === 0) continue
      const problem = store ? unrepairedIn(store, this.history, corruptUnits) : 'no process runs'
      if (problem !== undefined) return `${problem} on ${name}`
    }
    return undefined
  }

  #behind(): string | undefined {
    const positions = this.members.map(({ store }) => store?.dispatchedPosition)
    return new Set(positions).size > 1 ? `replicas have applied ${positions.join(', ')}` : undefined
  }

  #checkReplicas(operator: Operator | undefined, pulls: readonly PullConsumer[]): void {
    const stores = new Map(this.members.map(({ name, store }) => [name, store as BrokerStore]))
    checkSameState(stores)
    for (const [name, store] of stores) {
      operator?.checkTables(name, store)
      new QueueReader(name, store, this.history, new Set()).readNew()
      checkIndex(name, store, this.history)
      for (const { queueId, committedOffset } of pulls) {
        const isKept = [...store.state.content().offsets].some((row) => {
          return row.join() === [Topic.MIXED, 'Pull', queueId, committedOffset].join()
        })
        ensure(isKept, `${name} lacks the committed offset ${committedOffset} of queue ${queueId}`)
      }
    }
  }

  /** The bucket has lost the start of the log too, and must still have tables and timers. */
  async #loseAllDisks(bucket: Bucket): Promise<void> {
    if (this.scenario.nodes !== this.scenario.members) return
    await this.#awaitSilence()
    const before = this.leader?.store as BrokerStore
    const first = this.nodes[0] as SimNode
    const { disk, committedPosition } = await bucket.restore(first)
    // A broker group that has continued meanwhile would lose that.
    if (committedPosition !== this.leader?.store?.committedPosition) return
    const check = checkRestoredState(before)
    for (const node of this.nodes) {
      node.stop(Ending.kill)
      node.disk = node === first ? disk : node.newDisk()
      this.network.diskReplaced(node.number)
    }
    this.witness?.loseDisk()
    first.hasBadDerivedFiles = true
    this.count('lostGroups')
    await this.#settle()
    check(this.leader?.store as BrokerStore)
  }

  /** Days pass. The log and lite topics go; timer messages stay, and are delivered weeks later. */
  async #expire(): Promise<void> {
    const timers = [...this.history.sent.values()].filter(({ kind }) => kind === 'far')
    const timerBytes = timers.reduce((sum, { body }) => sum + body.length + TIMER_OVERHEAD_BYTES, 0)
    this.say('world', 'the retention period passes')
    for (const { host, disk } of this.nodes) {
      this.clocks.set(host, PAST_RETENTION_MS)
      disk.shownUsedRatio = UsedRatio.EXPIRED
    }
    await this.#await(() => {
      releaseHolders(this.leader)
      for (const { name, disk, settings, store } of this.members) {
        const segments = disk.list(settings.storePathDLedgerCommitLog).length
        const snapshotsBytes = Math.max(
          SNAPSHOTS_BYTES,
          snapshotBytesOf(store) * KEPT_PER_SNAPSHOT_BYTE,
        )
        const letterBytes = hasDefaultRetention(this.scenario) ? keptBytesOf(store) : 0
        const keptBytes = snapshotsBytes + (timerBytes + letterBytes) * KEPT_PER_TIMER_BYTE
        if (segments > KEPT_SEGMENTS + Math.ceil(keptBytes / settings.mappedFileSizeCommitLog)) {
          return `${name} keeps ${segments} expired segments`
        }
      }
      return undefined
    })
    if (this.bucket !== undefined) await this.#loseAllDisks(this.bucket)
    if (this.tiering !== undefined) await this.tiering.audit()
    this.say('world', 'the last timers are due')
    for (const { host } of this.nodes) this.clocks.set(host, FAR_MS + 60_000)
    await this.#await(() => {
      const lost = timers.find(({ receipts, copies }) => copies.length < receipts.length)
      return lost && `${lost.name} is never delivered`
    })
    await this.#await(() => {
      const queues = this.members[0]?.store?.queues
      const kept = LITE_TOPICS.find((name) => queues?.maxOffset(liteQueueOf(Topic.LITE, name), 0))
      return kept && `the lite topic ${kept} never expires`
    })
    if (this.tiering !== undefined) await this.tiering.finish()
    await this.#awaitSilence()
  }
}

/** Without the ends of the queues, so a little less than the real size. */
function snapshotBytesOf(store: BrokerStore | undefined): number {
  if (store === undefined) return 0
  const parts = snapshotParts({ position: 0, term: 0 }, store.state.content(), [])
  return JSON.stringify([...parts]).length
}
