/**
 * The trial of one limit. Requests race past it across two failovers. Then the capacity is halved,
 * so that the store is above it, and every way of loading that store must bring back all of it.
 */
import assert from 'node:assert/strict'
import { LedgerError, LIMITS, type LimitName, parseLimitUsages } from '@ringledger/base'
import { type RemotingCommand, RequestCode, ResponseCode } from '@ringledger/protocol'
import { limitUsages } from '../../../packages/broker/src/service/admin/metrics/limit-usage.ts'
import {
  createGroup,
  createTopic,
  sendTo,
} from '../../../packages/broker/src/service/admin/metrics/limits-fake.ts'
import { ledgerSettingsOf } from '../../../packages/broker/src/settings/ledger-settings.ts'
import { writeNewGroup } from '../../../packages/io/src/backup/restore-log.ts'
import { readTableSnapshot } from '../../../packages/store/src/state/table-snapshot.ts'
import { planRestore, readBackup } from '../../../packages/tier/src/index.ts'
import { awaitNoProblem } from '../broker/environment.ts'
import { checkSameState } from '../broker/final-checks.ts'
import { FULL_THROUGHPUT } from '../broker/limits.ts'
import { ADMIN, type Scenario } from '../broker/settings.ts'
import type { Request } from '../clients/client.ts'
import { Client } from '../clients/script-client.ts'
import { Ending } from '../ending.ts'
import { type Broker, Cluster } from '../model/cluster.ts'
import { Step } from '../model/script.ts'
import { HOUR_MS, SEGMENT_BYTES, scenariosOf } from '../model/setup.ts'
import { copiers } from './capacities.ts'

export const CAPACITY = 24
/** The first wave leaves capacity for the second. */
const WAVES = [4, 32, 8] as const
/** Of the requests of all waves. */
export const NUMBERS = [...Array(WAVES[0] + WAVES[1] + WAVES[2]).keys()]
/** For requests to be handled, and for a new leader to replay its records. */
const SETTLE_MS = 600

/** How to use up a limit. The topic `T` and the consumer group `G` exist. */
export interface Load {
  /** Where the usage outlives a process, if it does. */
  readonly keptIn?: 'tables' | 'log' | 'nameServer'
  readonly capacity?: number
  /** The usage at which requests stop, unless that is exactly the capacity. */
  readonly stopsAt?: readonly [min: number, max: number]
  readonly settings?: Scenario['broker']
  readonly setUp?: readonly Request[]
  /** Takes one more. True: the server has confirmed that. */
  use(number: number, trial: Trial): Promise<boolean | undefined> | undefined
}

export async function runTrial(
  name: LimitName,
  load: Load,
  seed: number,
  print?: (line: string) => void,
) {
  const [drawn] = scenariosOf(new Step(`cluster replicas=3 bucket users seed=${seed}`))
  const broker = { ...drawn.broker, ...load.settings }
  const limits = { ...drawn.limits, ...FULL_THROUGHPUT }
  const cluster = new Cluster([{ ...drawn, nodes: 4, broker, limits }], print)
  const shipped = LIMITS[name].capacity
  try {
    await cluster.loop.run(() => new Trial(name, load, cluster).run())
  } finally {
    setInTable(name, shipped)
  }
}

function setInTable(name: LimitName, capacity: number | string): void {
  Object.assign(LIMITS[name], { capacity })
  for (const copy of copiers) copy()
}

export class Trial {
  readonly broker: Broker
  readonly #name: LimitName
  readonly #load: Load
  readonly #cluster: Cluster
  readonly #admin: Client
  readonly #clients: Client[] = []
  #sentCount = 0
  #confirmedCount = 0

  constructor(name: LimitName, load: Load, cluster: Cluster) {
    this.#name = name
    this.#load = load
    this.#cluster = cluster
    this.broker = cluster.brokers[0]
    this.#admin = new Client(cluster, 'admin', ADMIN)
  }

  /** Of the server that has the limit. */
  get address(): string {
    return this.#isOfNameServer ? this.#cluster.nameServers.addresses[0] : this.broker.address
  }

  get #isOfNameServer(): boolean {
    return this.#name.startsWith('nameServer')
  }

  get #context() {
    return this.broker.leader.process.broker.agent.context
  }

  newClient(): Client {
    const client = new Client(this.#cluster, `client${this.#clients.length}`, ADMIN)
    this.#clients.push(client)
    return client
  }

  /** On a new connection. Undefined if that fails. */
  async ask(request: Request): Promise<RemotingCommand | undefined> {
    return await this.newClient().ask(this.address, request).catch(ignoreNetworkError)
  }

  async run(): Promise<void> {
    const { capacity = CAPACITY, keptIn, setUp = [] } = this.#load
    this.#setCapacity(capacity)
    await this.#cluster.start()
    for (const request of [createTopic('T'), createGroup('G'), sendTo('T')])
      await this.#succeed(request)
    for (const wave of Map.groupBy(setUp, ({ code }) => code).values()) {
      await Promise.all(wave.map((request) => this.#succeed(request)))
    }
    const used = await this.#race(capacity)
    await Promise.all(this.#clients.map((client) => client.close().catch(ignoreNetworkError)))
    if (keptIn !== undefined) this.#setCapacity(Math.floor(used / 2))
    await this.#restartAll()
    await this.#check(used, 'after a restart')
    if (keptIn === 'tables') await this.#expireLog()
    await this.#addReplica()
    await this.#check(used, 'on a new replica')
    await this.#restore()
    await this.#check(used, 'after a restore')
  }

  #setCapacity(capacity: number): void {
    const setting = /`(\w+)`/.exec(String(LIMITS[this.#name].capacity))?.[1]
    if (setting === undefined) setInTable(this.#name, capacity)
    else
      for (const { settings } of this.broker.nodes) Object.assign(settings, { [setting]: capacity })
  }

  async #race(capacity: number): Promise<number> {
    const { keptIn, stopsAt: [min, max] = [capacity, capacity] } = this.#load
    const before = await this.#used()
    await this.#sendWave(WAVES[0], 'kill')
    await this.#sendWave(WAVES[1])
    const full = await this.#used()
    assert.ok(full >= min, `requests stop at ${full}, before the limit of ${min}`)
    await this.#sendWave(WAVES[2], 'stop')
    const used = await this.#used()
    const peak = Math.max(full, used)
    assert.ok(peak <= max, `requests have passed the limit: ${peak} of ${max}`)
    const promised = keptIn === undefined ? 0 : Math.max(min, before + this.#confirmedCount)
    assert.ok(used >= promised, `${used} of ${promised} are left after a failover`)
    return used
  }

  async #sendWave(count: number, ending?: 'kill' | 'stop'): Promise<void> {
    const { leader, loop, random } = this.broker
    const { process } = leader
    for (let left = count; left > 0; left--) {
      loop.spawn(loop.director, async () => {
        if (await this.#load.use(this.#sentCount++, this)) this.#confirmedCount++
      })
    }
    await loop.pass(ending === undefined ? SETTLE_MS : 10 + random() * 60)
    if (ending === undefined) return
    if (ending === 'kill') leader.stop(Ending.kill, 20)
    else leader.stopInOrder()
    await awaitNoProblem(loop, () => (leader.process === process ? 'it stays' : undefined))
    await this.broker.settle()
  }

  async #used(): Promise<number> {
    await this.broker.loop.pass(SETTLE_MS)
    const request = { code: RequestCode.GET_BROKER_CLUSTER_INFO, ext: { withLimits: true } }
    const usages = this.#isOfNameServer
      ? parseLimitUsages((await this.#admin.ask(this.address, request)).ext.limits)
      : limitUsages(this.#context)
    return usages.find(({ name }) => name === this.#name).used
  }

  /** The broker's own topics and offsets may come on top. */
  async #check(stored: number, when: string): Promise<void> {
    const used = await this.#used()
    const isKept = this.#load.keptIn === undefined || used >= stored
    assert.ok(isKept, `${used} of ${stored} are left ${when}`)
    await this.#succeed(sendTo('T'))
    const ids = this.#context.role.members.map(({ id }) => id)
    const members = this.broker.nodes.filter(({ name, number }) => number < 3 || ids.includes(name))
    await awaitNoProblem(this.broker.loop, () => {
      const positions = new Set(members.map(({ store }) => store?.dispatchedPosition))
      return positions.size > 1 ? `replicas have applied ${[...positions]} ${when}` : undefined
    })
    checkSameState(new Map(members.map(({ name, store }) => [name, store])))
  }

  /** In order, so that the table files have everything. A backup to a directory reads them too. */
  async #restartAll(): Promise<void> {
    const { leader, loop, nameServers, nodes } = this.broker
    await Promise.all(
      nodes.map(async (node) => {
        await loop.call(node.process.threads.main, () => node.process.close())
        node.stop(Ending.power, Number.POSITIVE_INFINITY)
      }),
    )
    readTableSnapshot(`${leader.settings.storePathRootDir}/config`, leader.disk)
    nameServers.start()
    for (const node of nodes) node.start()
    await this.broker.settle()
  }

  /** Afterwards only a snapshot has the tables. */
  async #expireLog(): Promise<void> {
    const { store } = this.broker.leader
    const position = store.dispatchedPosition
    while (store.state.snapshotPosition < position + SEGMENT_BYTES) {
      await this.#succeed(sendTo('T', {}, 'x'.repeat(4_000)))
    }
    this.#cluster.age(80 * HOUR_MS)
    await awaitNoProblem(this.broker.loop, () => {
      return store.logFirstPosition < position ? 'retention has stopped' : undefined
    })
  }

  /** It becomes the leader, because only a leader replays pops, locks and subscriptions. */
  async #addReplica(): Promise<void> {
    const joiner = this.broker.nodes[3]
    for (const line of [`addMember -i n3 -m ${joiner.host.address}:40911`, 'electMaster -b 4']) {
      const words = [...line.split(' '), '--brokerName', this.broker.name]
      const { exitCode, output } = await this.#cluster.mqadmin(words)
      assert.equal(exitCode, 0, output)
    }
    await awaitNoProblem(this.broker.loop, () =>
      joiner.isServing ? undefined : 'n3 does not lead',
    )
  }

  async #restore(): Promise<void> {
    const { bucket, loop, network, nodes, scenario } = this.broker
    await loop.pass(2 * scenario.backup.intervalMs + SETTLE_MS)
    const prefix = `${this.#context.role.standing.groupId}/`
    for (const node of nodes) {
      node.stop(Ending.kill, Number.POSITIVE_INFINITY)
      node.disk = node.newDisk()
      node.hasBadDerivedFiles = true
      network.diskReplaced(node.number)
    }
    const objects = bucket.connect(loop.current)
    const pieces = readBackup(objects, await planRestore(objects, prefix, {}))
    await writeNewGroup(ledgerSettingsOf(nodes[0].settings).store, pieces, nodes[0].disk)
    for (const node of nodes.slice(0, scenario.members)) node.start()
    await this.broker.settle()
  }

  async #succeed(request: Request): Promise<void> {
    const { code, remark } = await this.#admin.ask(this.broker.address, request)
    assert.equal(code, ResponseCode.SUCCESS, remark)
  }
}

function ignoreNetworkError(error: unknown): undefined {
  if (!(error instanceof LedgerError)) throw error
}
