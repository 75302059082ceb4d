/**
 * One case of the test of remedies, on two simulated broker groups with users. Invariant: it begins
 * and ends with a healthy cluster, and every acknowledged message is delivered or counted.
 */
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TopicAccounting } from '@ringledger/protocol'
import { RequestCode } from '@ringledger/protocol'
import type { FindingKind } from '../../../packages/mqadmin/src/doctor/facts/kinds.ts'
import { awaitNoProblem } from '../broker/environment.ts'
import { Host, Thread } from '../broker/event-loop.ts'
import { balanceGroupAddress } from '../broker/group-address.ts'
import type { SimNode } from '../broker/node.ts'
import { ADMIN, APPLICATION, type Scenario } from '../broker/settings.ts'
import { Client } from '../clients/script-client.ts'
import { Ending } from '../ending.ts'
import { type Broker, Cluster } from '../model/cluster.ts'
import { CLUSTER, Step } from '../model/script.ts'
import { scenariosOf } from '../model/setup.ts'
import { Advice, type Choices, wordsOf } from './advice.ts'
import { Consumer, GROUP, Producer, QUEUES, TOPIC } from './applications.ts'
import { attachConfigFile, editConfigFile, type Replica, type Settings } from './config-files.ts'
import { lowered, type Thresholds } from './thresholds.ts'

/** In virtual time. Some findings last for 2 min after their cause. */
const PATIENCE_MS = 200_000
const MAX_ROUNDS = 5

export interface Case {
  /** `hint`: a line that does not affect the exit code. */
  readonly kind: FindingKind | 'hint'
  readonly name: string
  /** Of broker-a, as in the first line of a model's script. The default is `replicas=3`. */
  readonly layout?: string
  /** Of both broker groups. */
  readonly settings?: Scenario['broker']
  /** Changes anything else in the scenario of broker-a. */
  readonly scenario?: (drawn: Scenario) => Partial<Scenario>
  /** The same for broker-b. */
  readonly otherScenario?: Partial<Scenario>
  readonly thresholds?: Thresholds
  /** Messages may be counted instead of delivered. */
  readonly losesMessages?: boolean
  /** Provokes the finding, gets it from `drill.advice`, and follows it. */
  run(drill: Drill): Promise<void>
}

export async function runCase(own: Case, seed: number, print?: (line: string) => void) {
  const { layout = 'replicas=3' } = own
  const layouts = [layout, layout.includes('bucket') ? 'bucket' : '']
  const scenarios = layouts.map((words, at) => {
    const drawn = scenariosOf(new Step(`cluster ${words} seed=${seed} brokers=2 users`))[at]!
    const scenario = { ...drawn, broker: { ...drawn.broker, ...own.settings } }
    return { ...scenario, ...(at === 0 ? own.scenario?.(scenario) : own.otherScenario) }
  })
  lowered.thresholds = own.thresholds ?? {}
  return await withDrill(own, scenarios, print, (drill) => drill.run())
}

export async function withDrill(
  own: Case,
  scenarios: readonly Scenario[],
  print: ((line: string) => void) | undefined,
  run: (drill: Drill) => Promise<void>,
): Promise<Drill> {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'remedies-'))
  const drill = new Drill(own, new Cluster(scenarios, print), directory.path)
  await drill.cluster.loop.run(() => run(drill))
  return drill
}

export class Drill {
  readonly cluster: Cluster
  /** broker-a, with the layout of the case. */
  readonly broker: Broker
  /** broker-b, with one replica. */
  readonly other: Broker
  /** For files of the case. */
  readonly directory: string
  readonly admin: Client
  readonly producer: Producer
  /** It is connected, and has a backlog on both broker groups when the case begins. */
  readonly consumer: Consumer
  /** Those that must get every message of their topic. */
  readonly consumers: Set<Consumer> = new Set()
  /** The advice that the case has read, and the commands that it has run from it. */
  readonly followed: Map<Advice, string[]> = new Map()
  readonly #case: Case

  constructor(own: Case, cluster: Cluster, directory: string) {
    this.#case = own
    this.cluster = cluster
    this.directory = directory
    this.broker = cluster.brokers[0] as Broker
    this.other = cluster.brokers[1] as Broker
    this.admin = new Client(cluster, 'admin', ADMIN)
    this.producer = new Producer(cluster)
    this.consumer = this.addConsumer(GROUP)
    for (const replica of cluster.brokers.flatMap(replicasOf)) attachConfigFile(replica, directory)
    cluster.nameServers.attachConfigFiles(directory)
  }

  get leader(): SimNode {
    return this.broker.leader as SimNode
  }

  /** The data replicas of broker-a that run and do not lead. */
  get followers(): SimNode[] {
    return this.broker.nodes.filter(({ process, isServing }) => process && !isServing)
  }

  replica(id: string): Replica {
    const replica = replicasOf(this.broker).find(({ name }) => name === id)
    return replica ?? assert.fail(`broker-a has no replica ${id}`)
  }

  addConsumer(group: string, topic: string = TOPIC): Consumer {
    const consumer = new Consumer(this.cluster, group, topic)
    this.consumers.add(consumer)
    return consumer
  }

  pass(delayMs: number): Promise<void> {
    return this.cluster.loop.pass(delayMs)
  }

  /** The replica stays down until its `start` is called. */
  kill(replica: Replica): void {
    replica.stop(Ending.kill, Number.POSITIVE_INFINITY)
  }

  /** Writes the settings to the replica's broker.conf, and starts it again. */
  async restart(replica: Replica, settings: Settings = {}): Promise<void> {
    editConfigFile(replica, settings)
    this.kill(replica)
    await this.pass(100)
    replica.start()
    await awaitNoProblem(this.cluster.loop, () => {
      return replica.isReachable ? undefined : `${replica.name} does not start`
    })
  }

  /** A rolling restart of the data replicas of broker-a, as the manual describes it. */
  async restartAll(settings: Settings): Promise<void> {
    for (const node of [...this.followers, this.leader]) {
      await this.restart(node, settings)
      await this.mqadmin('doctor --wait 60')
    }
  }

  /** Runs a command, and kills it after a while. */
  async interrupt(line: string, afterMs: number): Promise<void> {
    const thread = new Thread(new Host('10.0.9.8'))
    this.cluster.loop.spawn(thread, () => this.mqadmin(line))
    await this.pass(afterMs)
    thread.isDead = true
    this.cluster.wires.closeAll(thread.host, 0)
  }

  /** Runs a command that must succeed, and resolves with its output. Remedies use `follow`. */
  async mqadmin(line: string | readonly string[]): Promise<string> {
    const words = typeof line === 'string' ? wordsOf(line) : line
    const { exitCode, output } = await this.cluster.mqadmin(words)
    assert.equal(exitCode, 0, `mqadmin ${words.join(' ')}\n${output}`)
    return output
  }

  /** Runs `doctor` until it prints a finding of the kind whose problem matches. */
  async advice(problem = /./, kind: Case['kind'] = this.#case.kind): Promise<Advice> {
    const advice = await this.#awaitDoctor(`no ${kind} matches ${problem}`, (found) =>
      found.find((one) => one.kind === kind && problem.test(one.problem)),
    )
    this.followed.set(advice, [])
    return advice
  }

  /** Runs the printed command that contains `part`. Its output may advise the next step. */
  async follow(advice: Advice, part: string, choices?: Choices): Promise<Advice> {
    const words = advice.command(part, choices)
    this.followed.get(advice)?.push(words.join(' '))
    return new Advice(advice.kind, advice.problem, await this.mqadmin(words))
  }

  /** For a finding that each broker group has: follows all that one run of `doctor` prints. */
  async followAll(part: string, choices?: Choices): Promise<void> {
    const all = await this.#awaitDoctor('a broker group has no finding', (found) => {
      const own = found.filter(({ kind }) => kind === this.#case.kind)
      return own.length >= this.cluster.brokers.length ? own : undefined
    })
    for (const advice of all) {
      this.followed.set(advice, [])
      await this.follow(advice, part, choices)
    }
  }

  async awaitHealth(): Promise<void> {
    await this.#awaitDoctor('the cluster is not healthy', (found) => {
      return found.every(({ kind }) => kind === 'hint') || undefined
    })
  }

  async run(): Promise<void> {
    await this.setUp()
    await this.awaitHealth()
    await this.#case.run(this)
    const wasFound = this.followed.keys().some(({ kind }) => kind === this.#case.kind)
    assert.ok(wasFound, 'the case has not read its finding')
    await this.awaitHealth()
    for (const broker of this.#serving) await this.producer.send(broker, QUEUES)
    for (const consumer of this.consumers) await this.audit(consumer)
    assert.deepEqual((await this.cluster.doctor()).findings, [])
  }

  /** Without a broker group that the case has removed. */
  get #serving(): Broker[] {
    return this.cluster.brokers.filter(({ leader }) => leader !== undefined)
  }

  async setUp(): Promise<void> {
    const { accessKey, secretKey } = APPLICATION
    balanceGroupAddress(this.broker)
    await this.cluster.start()
    for (const command of [
      `createUser -u ${accessKey} -p ${secretKey}`,
      `createAcl -s User:${accessKey} -r Topic:*,Group:* -a All -d Allow`,
      `updateTopic -t ${TOPIC} -r ${QUEUES} -w ${QUEUES}`,
    ]) {
      await this.mqadmin(`${command} -c ${CLUSTER}`)
    }
    for (const broker of this.#serving) await this.producer.send(broker, QUEUES)
    await this.consumer.consume()
    for (const broker of this.#serving) await this.producer.send(broker, QUEUES)
  }

  async #awaitDoctor<Result>(failure: string, select: (found: Advice[]) => Result | undefined) {
    const { loop } = this.cluster
    for (const startMs = loop.nowMs; ; await loop.pass((loop.nowMs - startMs) / 4)) {
      const { findings, hints } = await this.cluster.doctor()
      const found = [
        ...findings.map(({ kind, problem, advice }) => new Advice(kind, problem, advice)),
        ...hints.split(/\n(?! )/).flatMap((hint) => (hint ? new Advice('hint', hint, hint) : [])),
      ]
      const result = select(found)
      if (result !== undefined) return result
      const lines = found.map(({ kind, problem, text }) => `\n${kind}: ${problem}\n  ${text}`)
      assert.ok(loop.nowMs < startMs + PATIENCE_MS, `${failure}:${lines.join('')}`)
    }
  }

  async audit(consumer: Consumer): Promise<void> {
    for (let round = 1; ; round++) {
      await consumer.consume()
      const missing = [...this.producer.acknowledged]
        .filter(([name, topic]) => topic === consumer.topic && !consumer.received.has(name))
        .map(([name]) => name)
      const counted = consumer.reportedLosses + (await this.#missedBy(consumer.group))
      if (missing.length === counted && (counted === 0 || this.#case.losesMessages)) return
      const failure = `${consumer.group} never gets [${missing}], and ${counted} are counted`
      assert.ok(round < MAX_ROUNDS, failure)
      await this.pass(1_000)
    }
  }

  async #missedBy(consumerGroup: string): Promise<number> {
    const request = { code: RequestCode.GET_MESSAGE_ACCOUNTING, ext: { consumerGroup } }
    let count = 0
    for (const { address } of this.#serving) {
      const accounting = await this.admin.read<{ topics: TopicAccounting[] }>(address, request)
      for (const { expired, skipped } of accounting?.topics ?? []) count += expired + skipped
    }
    return count
  }
}

export function replicasOf({ nodes, witness }: Broker): Replica[] {
  return witness === undefined ? [...nodes] : [...nodes, witness]
}
