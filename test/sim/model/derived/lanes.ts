/**
 * Consumer group G, its lanes, and what docs/concepts/canary-releases.md promises about them: each
 * message has one owner, none is lost, and a lane never holds up its baseline.
 */
import { crc32 } from 'node:zlib'
import { RequestCode } from '@ringledger/protocol'
import { awaitNoProblem } from '../../broker/environment.ts'
import { ADMIN } from '../../broker/settings.ts'
import { Client } from '../../clients/script-client.ts'
import { ensure } from '../../failure.ts'
import type { Broker, Cluster } from '../cluster.ts'
import { CLUSTER, type Step } from '../script.ts'
import { Consumer, type Kind, TOPIC } from './consumer.ts'
import { entryOf, type Message, namesOf, verdictOn } from './messages.ts'

export const BASELINE = 'G'
export const GRACE_MS = 2_000
export const INTRUDER = { accessKey: 'intruder', secretKey: 'intruder-password' }
/** Until a consumer has reached the leader, and that has opened or closed its lane. */
const REACTION_MS = 1_200

interface Side {
  readonly group: string
  consumer: Consumer | undefined
  isDisabled: boolean
  /** Where the lane is certainly open, or certainly closed. */
  readonly states: Map<Broker, 'open' | 'closed'>
}

interface Debt {
  readonly message: Message
  /** Undefined: its lane was opening or closing. */
  readonly owner: string | undefined
  /** The lane may have closed since. */
  mayReturn: boolean
  /** The consumer group that has got it from the topic itself. */
  firstTaker?: string
  readonly takers: string[]
  isAcknowledged: boolean
}

export class Lanes {
  readonly #cluster: Cluster
  readonly #setup: Step
  readonly #routed: () => readonly Broker[]
  readonly #sides = new Map<string, Side>()
  readonly #debts = new Map<string, Debt>()
  readonly #admin: Client
  #startCount = 0

  constructor(cluster: Cluster, setup: Step, routed: () => readonly Broker[]) {
    this.#cluster = cluster
    this.#setup = setup
    this.#routed = routed
    this.#admin = new Client(cluster, 'admin', ADMIN)
  }

  onSent(message: Message): void {
    if (!message.isWanted) return
    const lane = message.mark === undefined ? undefined : this.#sideOf(message.mark)
    const state = lane && !message.isDelayed ? lane.states.get(message.broker) : undefined
    const owner = lane === undefined || state === 'closed' ? BASELINE : state && lane.group
    const debt = { message, owner, mayReturn: owner === undefined, takers: [] }
    this.#debts.set(message.name, { ...debt, isAcknowledged: false })
  }

  /** A broker group that is new in the route has yet to hear from the consumers. */
  onSpread(broker: Broker): void {
    for (const { consumer, states } of this.#sides.values()) if (consumer) states.delete(broker)
  }

  /** `start NAME as=KIND [now]` */
  async start(step: Step): Promise<void> {
    const side = this.#sideOf(step.word(0))
    if (side.consumer !== undefined) return
    const kind = (side.group === BASELINE ? this.#setup : step).option('as', 'pull') as Kind
    side.consumer = this.#newConsumer(side.group, kind)
    side.consumer.start(this.#routed)
    await this.#settle(side, step.has('now'))
  }

  /** `crash NAME [now]` */
  async crash(step: Step): Promise<void> {
    const side = this.#sideOf(step.word(0))
    const { consumer } = side
    side.consumer = undefined
    await consumer?.crash()
    await this.#settle(side, step.has('now'))
  }

  async setEnabled(name: string, isEnabled: boolean): Promise<void> {
    const side = this.#sideOf(name)
    await this.#cluster.administer(`updateSubGroup -g ${side.group} -s ${isEnabled}`)
    side.isDisabled = !isEnabled
    await this.#settle(side, false)
  }

  /** It may be rejected, but must lose nothing. */
  async remove(name: string): Promise<string> {
    const side = this.#sideOf(name)
    // It would be deleted only on some broker groups, and return there with other settings.
    if (side.isDisabled) await this.setEnabled(name, true)
    const words = `deleteSubGroup -c ${CLUSTER} -g ${side.group} -r true`.split(' ')
    const { exitCode, output } = await this.#cluster.mqadmin(words)
    return exitCode === 0 ? '' : output
  }

  /** A user with a permission for the name of a lane, and none for its baseline. */
  async intrude(): Promise<void> {
    for (const kind of this.#cluster.hasUsers ? (['pull', 'pop', 'grpc'] as const) : []) {
      const consumer = this.#newConsumer(this.#sideOf('gray').group, kind, INTRUDER)
      const listener = { onMessage: () => 'hold' as const, onAcknowledged() {} }
      for (const broker of this.#routed()) {
        ensure(!(await consumer.consume(broker, listener)), `an intruder may ${kind}`)
      }
      await consumer.crash()
    }
  }

  /** `consume NAME does=CONDUCT [follower]` */
  async consume(step: Step): Promise<void> {
    const { group, consumer, isDisabled } = this.#sideOf(step.word(0))
    const conduct = step.option('does', 'ack')
    const listener = {
      onMessage: (name: string, isRetry: boolean) => {
        const { message, takers } = this.#deliver(group, name, isRetry)
        return verdictOn(message, conduct, takers.length)
      },
      onAcknowledged: (name: string) => {
        entryOf(this.#debts, name, group).isAcknowledged = true
      },
    }
    for (const broker of consumer ? this.#routed() : []) {
      const isServed = await consumer.consume(broker, listener, step.has('follower'))
      ensure(isServed || isDisabled, `${broker.name} rejects ${group}`)
      if (!isServed || conduct !== 'ack') continue
      const late = this.owed(broker).filter(({ owner, takers, mayReturn, message }) => {
        return owner === group && takers.length === 0 && !mayReturn && !message.isDelayed
      })
      ensure(late.length === 0, `${group} does not get its messages ${namesOf(late)}`)
    }
  }

  owed(broker?: Broker): Debt[] {
    return [...this.#debts.values()].filter(({ message, isAcknowledged }) => {
      return (
        !isAcknowledged && !message.mayBeExpired && (broker ?? message.broker) === message.broker
      )
    })
  }

  /** No timeline claims a delivery that has not happened, and no backlog goes unreported. */
  async check(): Promise<void> {
    for (const { message, takers } of this.#debts.values()) {
      const { name: uniqueKey, offsetMsgId, mayBeExpired } = message
      if (mayBeExpired) continue
      const ext = { topic: TOPIC, uniqueKey, offsetMsgId, bodyCrc: crc32(uniqueKey) & 0x7fffffff }
      const request = { code: RequestCode.QUERY_MESSAGE_TIMELINE, ext }
      type Timeline = { groups: { group: string; status: string }[] }
      const timeline = await this.#admin.read<Timeline>(message.broker.address, request)
      ensure(timeline !== undefined, `${message.name} has no timeline`)
      for (const { group, status } of timeline.groups) {
        const isTrue = takers.includes(group) || !['CONSUMED', 'ACKNOWLEDGED'].includes(status)
        ensure(isTrue, `the timeline of ${message.name} says ${status} for ${group}`)
      }
    }
    const count = this.owed().filter(({ message }) => !message.isDelayed).length
    const lag = await this.lag()
    ensure(lag >= count, `G and its lanes have a lag of ${lag} with ${namesOf(this.owed())}`)
  }

  /** Of all sides. A lane is asked first, because its messages move to the baseline. */
  async lag(): Promise<number> {
    let lag = 0
    for (const group of [...this.#sides.values()]
      .map((side) => side.group)
      .sort()
      .reverse()) {
      const { output } = await this.#cluster.mqadmin(['consumerProgress', '-g', group, '--json'])
      const { diffTotal, isLowerBound } = JSON.parse(output.slice(output.indexOf('{')))
      lag += isLowerBound ? Number.POSITIVE_INFINITY : diffTotal
    }
    return lag
  }

  #deliver(group: string, name: string, isRetry: boolean): Debt {
    this.#cluster.say(group, `gets ${name}`)
    const debt = entryOf(this.#debts, name, group)
    const { message, owner, mayReturn } = debt
    const isMarked = group === BASELINE || group === `${BASELINE}--${message.mark}`
    ensure(isMarked, `${group} gets ${name}, which is marked for ${message.mark}`)
    const isReturned = group === BASELINE && isRetry && mayReturn
    ensure((owner ?? group) === group || isReturned, `${group} gets ${name} of ${owner}`)
    if (!isRetry) debt.firstTaker ??= group
    ensure(isRetry || debt.firstTaker === group, `${name} has two owners`)
    ensure(!debt.isAcknowledged || message.mayRepeat, `${group} gets ${name} after its consumption`)
    debt.takers.push(group)
    return debt
  }

  /** After a change of the lane's consumer or configuration. */
  async #settle(side: Side, isSkipped: boolean): Promise<void> {
    const { loop } = this.#cluster
    const isWanted = side.consumer !== undefined && !side.isDisabled
    for (const debt of isWanted ? [] : this.#debts.values()) {
      if (debt.owner === side.group && side.group !== BASELINE) debt.mayReturn = true
    }
    for (const broker of this.#routed()) side.states.delete(broker)
    if (isSkipped || side.group === BASELINE) return
    await loop.pass(REACTION_MS)
    // After a failover, a lane also waits for the consumers of the earlier leader.
    await awaitNoProblem(loop, () => {
      const open = this.#routed().find(({ leader }) => {
        const spans = leader?.store.state.derived.spansOf(side.group, TOPIC) ?? []
        return !isWanted && spans.some(({ toPosition }) => !Number.isFinite(toPosition))
      })
      return open && `${side.group} stays open on ${open.name}`
    })
    for (const broker of this.#routed()) side.states.set(broker, isWanted ? 'open' : 'closed')
  }

  #sideOf(name: string): Side {
    return this.#sides.getOrInsertComputed(name, () => ({
      ...{ group: name === BASELINE ? name : `${BASELINE}--${name}`, consumer: undefined },
      isDisabled: false,
      states: new Map(this.#cluster.brokers.map((broker) => [broker, 'closed'] as const)),
    }))
  }

  #newConsumer(group: string, kind: Kind, credentials?: typeof INTRUDER): Consumer {
    const tags = this.#setup.has('tagged') ? 'A' : '*'
    const clientId = `${group}-${this.#startCount++}`
    return new Consumer(this.#cluster, { group, kind, tags, clientId, credentials })
  }
}
