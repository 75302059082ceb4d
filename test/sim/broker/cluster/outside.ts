/** The world as the clients see it that follow routes, and so belong to no broker group. */
import type { Random } from '@ringledger/base'
import type { SimClient } from '../../clients/client.ts'
import type { BrokerGroup } from '../broker-group.ts'
import { Clocks } from '../clocks.ts'
import {
  awaitNoProblem,
  type ClientEnvironment,
  type Model,
  type Phase,
  type Shared,
} from '../environment.ts'
import type { EventLoop } from '../event-loop.ts'
import { History } from '../history.ts'
import type { NameServers } from '../name-servers.ts'
import type { Scenario, Workload } from '../settings.ts'
import type { Wires } from '../sockets.ts'
import { Deliveries, type Message } from './deliveries.ts'

export const KEYS = 3

export class Outside implements ClientEnvironment, Model {
  readonly scenario: Scenario
  readonly random: Random
  readonly loop: EventLoop
  readonly wires: Wires
  readonly nameServers: NameServers
  readonly history: History
  readonly groups: readonly BrokerGroup[]
  readonly deliveries: Deliveries
  readonly say: Shared['say']
  readonly count: Shared['count']
  phase: Phase = 'setup'
  /** The broker groups that `spread` has added, and `drain` has not begun to remove. */
  readonly added: Set<string> = new Set()
  /** Those that have not got their last acknowledgement. */
  readonly #producers = new Set<string>()
  readonly #hosts = new Map<string, Set<string>>()

  constructor(shared: Shared, groups: readonly BrokerGroup[]) {
    this.scenario = shared.scenario
    this.random = shared.random
    this.loop = shared.loop
    this.wires = shared.wires
    this.nameServers = shared.nameServers
    this.history = new History(this.loop, new Clocks(this.loop), 0)
    this.groups = groups
    this.deliveries = new Deliveries(shared, groups)
    this.say = (who, text) => shared.say(who, text)
    this.count = (what) => shared.count(what)
  }

  /** The broker groups that a complete route of the topic lists. */
  hostsOf(topic: string): Set<string> {
    return this.#hosts.getOrInsertComputed(topic, () => new Set())
  }

  /** Whether the seed has the clients of this topic. */
  has(workload: Workload): boolean {
    return this.scenario.workloads.includes(workload)
  }

  /** Ends the producers, and then the consumers once they have everything. */
  async finish(problem: () => string | undefined): Promise<void> {
    this.phase = 'calm'
    await awaitNoProblem(this.loop, () => this.missing() ?? problem())
    this.phase = 'idle'
  }

  missing(): string | undefined {
    const [producer] = this.#producers
    return producer ? `${producer} cannot send` : this.deliveries.missing()
  }

  /**
   * A synchronous producer: repeats each message until `attempt` has set its acknowledgement, and
   * sends a last one for every key after the faults. Without `kinds` its messages have keys.
   */
  produce(
    client: SimClient,
    topic: string,
    attempt: (message: Message, key: number) => Promise<void>,
    kinds?: readonly string[],
  ): void {
    const last: Message[] = []
    this.#producers.add(client.name)
    client.run(async () => {
      for (let round = 0, left = KEYS; left > 0; round++) {
        const key = round % KEYS
        const kind = kinds?.[round % kinds.length] ?? `${client.name}.${key}`
        const message = this.deliveries.create(topic, kind, kinds ? undefined : last[key])
        if (this.phase !== 'trouble') left--
        for (await attempt(message, key); !message.isAcknowledged; await attempt(message, key)) {
          await client.pause(400)
        }
        last[key] = message
        await client.pause(kinds ? 500 : 250)
      }
      this.#producers.delete(client.name)
    })
  }

  /** A consumer's pause. Some are longer than a change of routes, so that a backlog outlasts it. */
  dawdle(client: SimClient): Promise<void> {
    return client.pause(client.misbehaves(0.05) ? 3_000 : 150)
  }
}
