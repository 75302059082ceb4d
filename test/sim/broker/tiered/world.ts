/** One broker group as the clients see it that work with its history. */
import type { Credentials } from '@ringledger/protocol'
import { SimClient } from '../../clients/client.ts'
import { Clocks } from '../clocks.ts'
import type { ClientEnvironment, Phase } from '../environment.ts'
import { History } from '../history.ts'
import type { Cluster } from '../nemesis.ts'
import type { SimNode } from '../node.ts'
import { pick } from '../settings.ts'
import type { CommittedLog, Stored } from './committed-log.ts'
import { HISTORY_USER, type Topics, topicsOf } from './names.ts'

export interface TieredGroup extends Cluster {
  readonly name: string
  readonly members: readonly SimNode[]
  readonly leader: SimNode | undefined
}

export class TieredWorld implements ClientEnvironment {
  readonly scenario: ClientEnvironment['scenario']
  readonly random: ClientEnvironment['random']
  readonly loop: ClientEnvironment['loop']
  readonly wires: ClientEnvironment['wires']
  readonly nameServers: ClientEnvironment['nameServers']
  /** Keeps their requests apart from those that the broker group's own checks examine. */
  readonly history: History
  readonly group: TieredGroup
  readonly groups: readonly TieredGroup[]
  readonly log: CommittedLog
  readonly topics: Topics
  /** Messages that the consumer group which pulls has sent to its dead letters. */
  readonly deadLettered: Set<Stored> = new Set()
  readonly counts: Record<string, number> = {}
  phase: Phase = 'setup'
  #expectations: (() => string | undefined)[] = []

  constructor(group: TieredGroup, log: CommittedLog) {
    this.scenario = group.scenario
    this.random = group.random
    this.loop = group.loop
    this.wires = group.wires
    this.nameServers = group.nameServers
    this.history = new History(this.loop, new Clocks(this.loop), 0)
    this.group = group
    this.groups = [group]
    this.log = log
    this.topics = topicsOf(group.scenario)
  }

  get nodes(): readonly SimNode[] {
    return this.group.nodes
  }

  get members(): readonly SimNode[] {
    return this.group.members
  }

  say(who: string, text: string): void {
    this.group.say(who, text)
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1
    this.group.count(what)
  }

  newClient(name: string, credentials: Credentials = HISTORY_USER): SimClient {
    const client = new SimClient(this, name)
    if (this.scenario.hasUsers) client.credentials = credentials
    return client
  }

  /** The leader in half of the cases. */
  anyNode(): SimNode {
    return (this.random() < 0.5 && this.group.leader) || pick(this.random, this.members)
  }

  /** On some replica. */
  isBelowLog(stored: Stored): boolean {
    return this.group.history.isDeleted(stored)
  }

  /** `problem` must name none after the faults. */
  expect(problem: () => string | undefined): void {
    this.#expectations.push(problem)
  }

  /** Runs a client whose work must end after the faults. */
  work(client: SimClient, work: () => Promise<unknown>): void {
    let isDone = false
    this.expect(() => (isDone ? undefined : `${client.name} does not finish`))
    client.run(async () => {
      await work()
      isDone = true
    })
  }

  missing(): string | undefined {
    this.#expectations = this.#expectations.filter((problem) => problem() !== undefined)
    return this.#expectations[0]?.()
  }
}
