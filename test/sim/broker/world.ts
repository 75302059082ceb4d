/** One run: broker groups, name servers and clients, from one seed. */

import { type Random, seededRandom } from '@ringledger/base'
import { DEFAULT_INTERVALS } from '../../../packages/store/src/store/dispatch/write-back.ts'
import { SimFailure } from '../failure.ts'
import { Scheduler } from '../scheduler.ts'
import { Trace } from '../trace.ts'
import { ageStores } from './aged/store.ts'
import { BrokerGroup } from './broker-group.ts'
import { runCalmDay } from './calm/day.ts'
import { giveBrokersKeys } from './calm/operations.ts'
import { runScaling, runSideBySide } from './cluster/scenarios.ts'
import type { Shared } from './environment.ts'
import { EventLoop, type Host } from './event-loop.ts'
import { defaultFeaturesOf, groupScenariosOf, scenarioOf } from './features/seeds.ts'
import type { Features } from './features/table.ts'
import { setLimits } from './limits.ts'
import { NameServers } from './name-servers.ts'
import { Peers } from './peers.ts'
import { nameServersOf, type Scenario } from './settings.ts'
import { Wires } from './sockets.ts'
import { SiteDrill } from './standby/drill.ts'

export { defaultFeaturesOf, groupScenariosOf, scenarioOf }

export interface RunResult {
  readonly seed: number
  readonly features: Features
  readonly digest: string
  /** Empty if every promise held. */
  readonly failure: string
  readonly atMs: number
  readonly counts: Record<string, number>
}

const scheduler = new Scheduler()

export class World implements Shared {
  readonly scenario: Scenario
  readonly random: Random
  readonly loop: EventLoop
  readonly wires: Wires
  readonly nameServers: NameServers
  readonly groups: readonly BrokerGroup[]
  readonly #features: Features
  readonly #trace = new Trace(scheduler)
  readonly #print: ((line: string) => void) | undefined
  readonly #counts: Record<string, number> = { runs: 1 }

  constructor(seed: number, features = defaultFeaturesOf(seed), print?: (line: string) => void) {
    const scenarios = groupScenariosOf(seed, features)
    scheduler.reset()
    this.#features = features
    this.#print = print
    this.random = seededRandom(Math.imul(seed, 0x9e3779b1) ^ 0xb20ce2)
    this.scenario = scenarios[0] as Scenario
    setLimits(this.scenario.limits)
    for (const scenario of scenarios) print?.(JSON.stringify(scenario))
    process.env.RINGLEDGER_WASM = this.scenario.usesWebAssembly ? 'on' : 'off'
    DEFAULT_INTERVALS.flushMs = this.scenario.flushMs
    DEFAULT_INTERVALS.flushBytes = this.scenario.flushBytes
    // A scenario has few queues, and must reach the rare flushes of a broker with many.
    DEFAULT_INTERVALS.flushQueues = 0
    DEFAULT_INTERVALS.syncMs = this.scenario.syncMs
    this.loop = new EventLoop(scheduler, this.random)
    this.loop.uptimeMs = this.scenario.age.uptimeMs
    this.wires = new Wires(this.loop, (from, to) => this.#isBlocked(from, to))
    this.nameServers = new NameServers(this.wires, nameServersOf(this.scenario))
    const peers = new Peers(scheduler, this.loop)
    this.groups = scenarios.map((scenario) => new BrokerGroup(this, scenario, peers))
  }

  /** Runs to the end, or to the first broken promise. */
  async run(): Promise<RunResult> {
    let failure = ''
    const onRejection = (error: unknown): void => {
      failure ||= describe(error)
    }
    process.on('unhandledRejection', onRejection)
    await this.loop.run(() => this.#runPhases()).catch(onRejection)
    // Node.js reports rejections that nobody handles only when its own event loop turns.
    await new Promise(setImmediate)
    process.off('unhandledRejection', onRejection)
    const atMs = Math.floor(this.loop.nowMs)
    const counts = { ...this.#counts, events: this.loop.events, simulatedMs: atMs }
    const { seed } = this.scenario
    return { seed, features: this.#features, digest: this.#trace.digest, failure, atMs, counts }
  }

  say(who: string, text: string): void {
    const { nowMs, events } = this.loop
    let hash = 0
    for (let at = 0; at < text.length; at++) hash = (Math.imul(hash, 31) + text.charCodeAt(at)) | 0
    this.#trace.mix(Math.floor(nowMs), events, who.length, hash)
    this.#print?.(`${(nowMs / 1000).toFixed(3).padStart(8)} ${who} ${text}`)
  }

  count(what: string): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1
  }

  #isBlocked(from: Host, to: Host): boolean {
    return this.groups.some(({ nodes, network }) => {
      const [one, other] = [from, to].map((end) => nodes.find(({ host }) => host === end))
      return !!one && !!other && network.isBlocked(one.number, other.number)
    })
  }

  async #runPhases(): Promise<void> {
    this.nameServers.start()
    for (const group of this.groups) ageStores(group)
    if (this.scenario.calm) giveBrokersKeys(this.groups)
    await Promise.all(this.groups.map((group) => group.start()))
    if (this.scenario.calm) return await runCalmDay(this, this.groups)
    if (this.groups.some(({ tiering }) => tiering) && !this.scenario.scales) {
      await Promise.all(this.groups.map(({ tiering }) => tiering?.setUp()))
    }
    if (this.scenario.keys) await Promise.all(this.groups.map(({ keys }) => keys?.setUp()))
    const { standby } = this.scenario
    if (standby !== undefined) return await new SiteDrill(this, standby, this.groups).run()
    if (this.scenario.scales) return await runScaling(this, this.groups)
    if (this.groups.length > 1) return await runSideBySide(this, this.groups)
    const group = this.groups[0] as BrokerGroup
    if (!this.scenario.hasOwnClients) return await group.workForOthers(Promise.resolve())
    const operator = await group.setUp()
    await group.age(operator, await group.work(operator))
  }
}

function describe(error: unknown): string {
  if (error instanceof SimFailure) return error.message
  return error instanceof Error ? `${error.stack}` : String(error)
}
