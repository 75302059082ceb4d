/** Runs one script against the real brokers, and then the audit. */

import { UsedRatio } from '../broker/nemesis.ts'
import { APPLICATION } from '../broker/settings.ts'
import { SimFailure } from '../failure.ts'
import { sendRequest } from '../requests.ts'
import { Audit } from './audit.ts'
import { shareSubscriptions } from './backlogs.ts'
import { Cluster } from './cluster.ts'
import { DefaultsSequence } from './defaults/sequence.ts'
import { withDefaults } from './defaults/settings.ts'
import { deleteRunning, dropTopic } from './deletions.ts'
import { DeploymentsSequence } from './deployments/sequence.ts'
import { DerivedSequence } from './derived/sequence.ts'
import { whileDisksAreFull } from './full-disks.ts'
import { replaceNameServer } from './message-groups.ts'
import { Operator } from './operator.ts'
import { join, outage } from './outages.ts'
import { Producer } from './producer.ts'
import { QueuesSequence } from './queues/sequence.ts'
import { type Phase, Reports } from './reports.ts'
import { LITE_GROUP, Step } from './script.ts'
import {
  BROADCASTING_GROUP,
  type Conduct,
  FIXED_KINDS,
  INVISIBLE_MS,
  type Kind,
  Service,
} from './service.ts'
import { CLEAN_INTERVAL_MS, HOUR_MS, SEGMENT_BYTES, scenariosOf } from './setup.ts'
import { forShapes, ShapesSequence } from './shapes/sequence.ts'
import { Site } from './site.ts'
import { Topology } from './topology.ts'

const FILLER_BYTES = 3_500
/** Retention's first round follows a start by so long. */
const FIRST_ROUND_MS = 6 * CLEAN_INTERVAL_MS

/** Resolves with the broken promise, or with ''. */
export async function runScript(
  lines: readonly string[],
  print?: (line: string) => void,
): Promise<string> {
  const [setup, ...steps] = lines.map((line) => new Step(line))
  const scenarios = scenariosOf(setup as Step)
  const adapt = { shapes: forShapes, defaults: withDefaults }[setup?.verb as string]
  const cluster = new Cluster(adapt ? scenarios.map(adapt) : scenarios, print)
  let failure = ''
  const onRejection = (error: unknown): void => {
    failure ||= error instanceof SimFailure ? error.message : `${(error as Error).stack ?? error}`
  }
  process.on('unhandledRejection', onRejection)
  const others = {
    shapes: ShapesSequence,
    derived: DerivedSequence,
    queues: QueuesSequence,
    deployments: DeploymentsSequence,
    defaults: DefaultsSequence,
  }
  const Runner = others[setup?.verb as keyof typeof others] ?? Sequence
  await cluster.loop.run(() => new Runner(cluster, setup as Step).run(steps)).catch(onRejection)
  // Node.js reports rejections that nobody handles only when its own event loop turns.
  await new Promise(setImmediate)
  process.off('unhandledRejection', onRejection)
  return failure
}

class Sequence {
  readonly #cluster: Cluster
  readonly #sites: readonly Site[]
  readonly #services = new Map<string, Service>()
  readonly #producer: Producer
  readonly #operator: Operator
  readonly #audit: Audit
  readonly #reports: Reports
  readonly #topology: Topology
  readonly #isConfigured: boolean

  constructor(cluster: Cluster, setup: Step) {
    this.#isConfigured = setup.has('configured')
    this.#cluster = cluster
    this.#sites = cluster.brokers.map((broker) => new Site(cluster, broker))
    this.#producer = new Producer(cluster, this.#sites)
    this.#operator = new Operator(cluster, this.#sites, this.#services)
    this.#reports = new Reports(cluster, this.#sites, this.#services)
    this.#topology = new Topology(cluster, this.#sites)
    this.#audit = new Audit(this.#sites, this.#services, (line) => this.#step(new Step(line)))
  }

  async run(steps: readonly Step[]): Promise<void> {
    await this.#cluster.start()
    if (this.#cluster.hasUsers) await this.#admitApplications()
    for (const step of steps) await this.#step(step)
    await this.#audit.finish()
  }

  async #admitApplications(): Promise<void> {
    const { accessKey, secretKey } = APPLICATION
    for (const command of [
      `createUser -u ${accessKey} -p ${secretKey}`,
      `createAcl -s User:${accessKey} -r Topic:*,Group:* -a All -d Allow`,
    ]) {
      await this.#cluster.administer(command)
    }
  }

  async #step(step: Step): Promise<void> {
    const { loop } = this.#cluster
    this.#cluster.say('>>>', [step.verb, ...step.words].join(' '))
    for (const site of this.#sites) {
      site.model.advance(loop.wallMs())
      if (step.verb !== 'send' && step.verb !== 'wait') await site.readDeadLetters()
    }
    if (step.verb === 'mqadmin') this.#reports.onCommand(step)
    const setsRetries = step.word(0).startsWith('updateSubGroup') && step.has('-r')
    if (setsRetries || step.verb === 'unblock') {
      for (const { model } of this.#sites) model.excuseDeadLetters(step.flag('-g') ?? step.word(0))
    }
    const group = step.word(0).startsWith('updateSubGroup') ? step.flag('-g') : undefined
    const hasGroup = ({ broker }: Site): boolean => broker.leader.store.state.groups.has(group)
    const without = group === undefined ? [] : this.#sites.filter((site) => !hasGroup(site))
    await this.#perform(step)
    for (const { model } of without.filter(hasGroup)) model.createdMs.set(group, loop.wallMs())
    shareSubscriptions(this.#sites)
    const wasCalm = !['failover', 'restart', 'age', 'fillDisk'].includes(step.verb)
    for (const { model } of this.#sites) model.advance(loop.wallMs(), wasCalm)
  }

  #perform(step: Step): Promise<void> {
    const site = this.#sites[step.number('broker', 0) % this.#sites.length] as Site
    const verbs: Record<string, () => Promise<void>> = {
      send: () => this.#producer.send(site, step),
      commit: () => this.#producer.commitAll(),
      consume: () => this.#consume(step),
      outage: () => outage(step, this.#services, (line) => this.#step(new Step(line))),
      join: () => this.#join(site, step),
      stop: async () => await this.#services.get(step.word(0))?.stop(this.#sites, true),
      mqadmin: () => this.#operator.run(step),
      batch: () => this.#operator.run(step),
      drop: () =>
        dropTopic(this.#cluster, this.#sites, this.#services.get(step.word(0)), step.words),
      deleteRunning: () => deleteRunning(this.#sites, this.#services.get(step.word(0))),
      emptyNameServer: () =>
        replaceNameServer(this.#cluster, this.#sites, step, (line) => this.#step(new Step(line))),
      unblock: () => this.#operator.unblock(step.word(0)),
      wait: () => this.#cluster.loop.pass(Number(step.word(0))),
      age: () => this.#age(step),
      failover: () => site.broker.failOver(step.word(0)).then(() => site.model.onFailover()),
      drainDisks: () => this.#drainDisks(),
      fillDisk: () => this.#fillDisk(site),
      check: () => this.#audit.check(),
      doctor: () => this.#reports.check((step.word(0) || 'running') as Phase),
      restart: () => this.#topology.restart(site, step),
      spread: () => this.#topology.spread(site, step),
      drain: () => this.#topology.drain(site),
    }
    return (verbs[step.verb] ?? (() => Promise.reject(new Error(`no step ${step.verb}`))))()
  }

  /** `consume GROUP [topic=T] [as=KIND] [does=CONDUCT] [briefly]` */
  async #consume(step: Step): Promise<void> {
    const group = step.word(0)
    const service = this.#services.getOrInsertComputed(
      group,
      () => new Service(this.#cluster, group),
    )
    const kind = FIXED_KINDS[group] ?? (step.option('as', service.kind) as Kind)
    if (kind !== service.kind) await service.stop(this.#sites)
    service.kind = kind
    if (kind === 'lite') service.liteAs = step.option('as', service.liteAs) as 'pop' | 'grpc'
    const config = this.#sites[0]?.model.groupConfigs.get(group)
    if (kind === 'lite' && !config?.attributes['lite.bind.topic'])
      await this.#step(new Step(LITE_GROUP))
    if (step.option('topic') !== '') service.topics.add(step.option('topic'))
    for (const site of this.#sites) {
      for (const topic of site.model.groups.get(group)?.topics.keys() ?? [])
        service.topics.add(topic)
    }
    const hasQueues = ({ model }: Site): boolean =>
      service.topics.values().some((one) => model.topics.has(one))
    for (const site of service.topics.size > 0 ? this.#sites : []) {
      // A client knows only the broker groups in the routes of its topics and of its retry topic.
      const isRouted = hasQueues(site) || !this.#sites.some(hasQueues)
      if (!isRouted && (await site.readGroup(group)) === undefined) continue
      await service.consume(site, step.option('does', 'ack') as Conduct, step.has('briefly'))
    }
  }

  /** The consumer group's usual consumer then takes the rest. */
  async #join(site: Site, step: Step): Promise<void> {
    await join(this.#cluster, site, step)
    await this.#step(new Step(`consume ${step.words.join(' ')} as=grpc`))
  }

  /** `age HOURS [busy]`: with other traffic, which lets retention delete whole segments. */
  async #age(step: Step): Promise<void> {
    const hours = Number(step.word(0))
    if (hours > 1) await this.#producer.commitAll()
    if (step.has('busy')) {
      await this.#cluster.loop.pass(INVISIBLE_MS)
      for (const site of this.#sites) await this.#roll(site)
    }
    this.#cluster.age(hours * HOUR_MS)
    if (step.has('busy')) await this.#cluster.loop.pass(FIRST_ROUND_MS + 2 * CLEAN_INTERVAL_MS)
  }

  /** Another program fills the disks for a moment. */
  async #fillDisk(site: Site): Promise<void> {
    const { nodes } = site.broker
    await this.#producer.commitAll()
    await this.#roll(site)
    for (const { disk } of nodes) disk.shownUsedRatio = UsedRatio.FORCED
    await this.#cluster.loop.pass(FIRST_ROUND_MS + 2 * CLEAN_INTERVAL_MS)
    for (const { disk } of nodes) disk.shownUsedRatio = 0
    await this.#cluster.loop.pass(2 * CLEAN_INTERVAL_MS)
    site.model.advance(this.#cluster.loop.wallMs())
    if (!this.#isConfigured) site.model.forceDeletion()
  }

  /** With full disks, the consumed log is deleted and all consumers run. Nothing may be lost. */
  async #drainDisks(): Promise<void> {
    // Shrinking may drop `configured`, and RocketMQ's rule deletes unconsumed messages.
    if (!this.#isConfigured) return
    for (const site of this.#sites) await this.#roll(site)
    // docs/operate/full-disk.md: "is unknown, and holds nothing back"
    const areKnown = this.#sites
      .flatMap(({ model }) => [...model.groups.values()])
      .every(
        ({ name, topics }) =>
          name !== BROADCASTING_GROUP && !topics.values().some((state) => state === 'wanted'),
      )
    // So is a deleted consumer group whose application returns below.
    const hasDeleted = [...this.#services].some(([name, { topics }]) =>
      this.#sites.some(({ model }) =>
        topics
          .values()
          .some((one) => model.topics.has(one) && !model.groups.get(name)?.topics.has(one)),
      ),
    )
    await whileDisksAreFull(this.#cluster, areKnown && !hasDeleted, async () => {
      for (const group of this.#services.keys()) await this.#step(new Step(`consume ${group}`))
    })
  }

  async #roll({ admin, broker }: Site): Promise<void> {
    const request = sendRequest('Filler', 'x'.repeat(FILLER_BYTES), { c: 'TBW102', d: 1, i: '' })
    for (let sentBytes = 0; sentBytes < 2 * SEGMENT_BYTES; sentBytes += FILLER_BYTES) {
      await admin.ask(broker.address, request)
    }
  }
}
