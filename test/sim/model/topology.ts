/** The steps that change a whole broker group: `restart`, `spread` and `drain`. */
import { runMqadmin } from '../broker/cluster/mqadmin.ts'
import { ROUTE_INTERVAL_MS } from '../broker/limits.ts'
import { Ending } from '../ending.ts'
import { ensure } from '../failure.ts'
import { certainDebts, possibleDebts } from './backlogs.ts'
import { type Cluster, PROPAGATION_MS } from './cluster.ts'
import { namesOf } from './model.ts'
import { CLUSTER, type Step, TOPICS } from './script.ts'
import { BROADCASTING_GROUP } from './service.ts'
import { delayLevelsText } from './setup.ts'
import type { Site } from './site.ts'

const WRITE = 2
/** The operator interrupts a `drain` after this time, which is enough for an empty broker group. */
const DRAIN_MS = ROUTE_INTERVAL_MS + 4_000
/** "The leader fails before it replicates a consumer offset, which it does every 200 ms." */
const OFFSETS_MS = 300

export class Topology {
  readonly #cluster: Cluster
  readonly #sites: readonly Site[]

  constructor(cluster: Cluster, sites: readonly Site[]) {
    this.#cluster = cluster
    this.#sites = sites
  }

  /** `restart [levels=COUNT] [KEY=VALUE]`: stops all replicas, and edits their broker.conf. */
  async restart(site: Site, step: Step): Promise<void> {
    const { loop } = this.#cluster
    const { nodes, name } = site.broker
    await loop.pass(OFFSETS_MS)
    await site.broker.settle()
    await Promise.all(
      nodes.map(async (node) => {
        const { process } = node
        if (process !== undefined) await loop.call(process.threads.main, () => process.close())
        node.stop(Ending.kill, Number.POSITIVE_INFINITY)
      }),
    )
    await loop.pass(PROPAGATION_MS)
    const { exitCode, output } = await this.#cluster.mqadmin(['consumerProgress', '-g', 'G'])
    ensure(exitCode !== 0 || output.includes(name), `a total leaves out ${name}:\n${output}`)
    for (const [key = '', text = ''] of step.words.map((word) => word.split('='))) {
      if (key === 'levels') site.configure({ messageDelayLevel: delayLevelsText(Number(text)) })
      else if (key !== 'broker') site.configure({ [key]: JSON.parse(text) })
    }
    for (const node of nodes) node.start()
    await site.broker.settle()
    await site.readGroups()
    site.model.onFailover()
  }

  /** "The command copies users, ACLs, quotas, consumer groups and all but static topics." */
  async spread(site: Site, step: Step): Promise<void> {
    const other = this.#sites.find((one) => one !== site)
    if (other === undefined) return
    const { name } = site.broker
    const words = ['spread', '-b', name, ...(step.has('now') ? ['--now'] : [])]
    await other.readGroups()
    const { exitCode, output } = await this.#cluster.mqadmin(words)
    ensure(exitCode === 0, `spread fails: ${output}`)
    await site.readConfigs()
    const ordered = /skipped: \d+ ordered topics? \((.*?)\)/.exec(output)?.[1]?.split(', ') ?? []
    for (const topic of TOPICS.filter((one) => isWritable(other, one) && !ordered.includes(one))) {
      ensure(isWritable(site, topic), `spread does not open ${topic} on ${name}`)
    }
    for (const group of other.model.groups.keys()) {
      const isLeftOut = other.model.groupConfigs.has(group) && !site.model.groupConfigs.has(group)
      ensure(!isLeftOut, `spread does not copy ${group} to ${name}`)
    }
    if (!this.#cluster.hasUsers) return
    const missing = (await this.#accessAt(other)).difference(await this.#accessAt(site))
    ensure(missing.size === 0, `spread does not copy ${[...missing]} to ${name}`)
  }

  /** The names of the users, of the subjects of ACLs, and of the default limits. */
  async #accessAt({ broker: { name, address } }: Site): Promise<Set<string>> {
    const read = async (...words: string[]) =>
      JSON.parse((await this.#cluster.mqadmin([...words, '--json'])).output)
    return new Set([
      ...(await read('listUser', '-b', address)).map(({ username }) => username),
      ...(await read('listAcl', '-b', address)).map(({ subject }) => subject),
      ...Object.keys((await read('quotas', '-c', CLUSTER)).userDefaults[name]),
    ])
  }

  /**
   * It ends "once every message is consumed, every delayed message is delivered and no transaction
   * is open", and "does not wait for broadcasting consumers".
   */
  async drain(site: Site): Promise<void> {
    if (this.#sites.length === 1) return
    const { model, broker } = site
    const groups = [...model.groups.values()].filter(({ name }) => name !== BROADCASTING_GROUP)
    const mayWait =
      model.messages.values().some(({ hasArrived }) => !hasArrived) ||
      groups.some((group) => possibleDebts(group).length + group.deadLetters > 0)
    const invocation = { command: 'drain', brokerName: broker.name, ordered: false } as const
    const { outcome, text } = await runMqadmin(broker, invocation, DRAIN_MS)
    await this.#cluster.loop.pass(PROPAGATION_MS)
    for (const one of this.#sites) await one.readConfigs()
    ensure(outcome !== 'failed' || text.includes('has ordered topics'), `drain fails: ${text}`)
    ensure(outcome !== 'killed' || mayWait, `drain waits for ${broker.name}, which is empty`)
    for (const group of outcome === 'done' ? groups : []) {
      const left = certainDebts(this.#sites, group)
      ensure(
        left.length === 0,
        `drain abandons ${namesOf(left)} of ${group.name} on ${broker.name}`,
      )
    }
  }
}

function isWritable({ model }: Site, topic: string): boolean {
  return ((model.topics.get(topic)?.perm ?? 0) & WRITE) !== 0
}
