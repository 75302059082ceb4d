/**
 * The producers of one broker group, and the fate of their messages. Owns the promises that every
 * acknowledged message reaches every recipient unless a promotion or retention has lost it, and
 * that none arrives early or after a rollback.
 */
import { parseOffsetMessageId, RequestCode, ResponseCode } from '@ringledger/protocol'
import { type Fields, SimClient } from '../../clients/client.ts'
import { checkedHalfOf, endOf, halfOf, producerHeartbeat, sendOf } from '../../clients/producer.ts'
import { ensure } from '../../failure.ts'
import { ORDERS } from '../applications.ts'
import type { Model } from '../environment.ts'
import { QUEUE_IDS } from '../history.ts'
import type { Cluster } from '../nemesis.ts'
import type { SimNode } from '../node.ts'
import { brokerNameOf, pick } from '../settings.ts'

const KINDS = ['plain', 'plain', 'plain', 'plain', 'timer', 'commit', 'rollback'] as const

export const BROADCASTERS = ['cache0', 'cache1'] as const

export interface Order {
  readonly name: string
  /** Wall time. */
  readonly acknowledgedMs: number
  readonly leader: SimNode
  readonly position: number
}

export class Orders implements Model {
  /** Without those that a promotion has lost. */
  readonly acknowledged: Set<Order> = new Set()
  /** Clients can reach a leader in each site. */
  isSplit = false
  /** When the last promotion ended; infinite from a disaster until then. */
  promotedMs = Number.NEGATIVE_INFINITY
  readonly #world: Cluster
  readonly #consumed = new Map<string, Set<string>>()
  readonly #dueMs = new Map<string, number>()
  #deletedBelow = 0
  #sentCount = 0
  #sendingCount = 0

  constructor(world: Cluster) {
    this.#world = world
  }

  /** Returns the function that a consumer group, or a broadcasting consumer, calls per message. */
  addRecipient(recipient: string): (name: string) => void {
    const consumed = new Set<string>()
    this.#consumed.set(recipient, consumed)
    return (name) => {
      ensure(!name.startsWith('rollback'), `${name} reaches ${recipient}`)
      const isDue = this.#world.loop.wallMs() >= (this.#dueMs.get(name) ?? 0)
      ensure(isDue, `${name} reaches ${recipient} early`)
      consumed.add(name)
    }
  }

  onDisaster(isSplit: boolean): void {
    // A stale offset from an earlier promotion is below the next restore point.
    // docs/operate/disaster-recovery.md: "the first new message, or its own offset if that is
    // lower"
    if (Number.isFinite(this.promotedMs)) {
      for (const recipient of BROADCASTERS) {
        for (const { name } of this.acknowledged) this.#consumed.get(recipient)?.add(name)
      }
    }
    this.promotedMs = Number.POSITIVE_INFINITY
    this.isSplit = isSplit
  }

  /** Also notes what the replicas have deleted by now, so call it before one loses its disk. */
  deletedBelow(): number {
    const firsts = this.#world.nodes.map(({ disk, settings }) => {
      return Number(disk.list(settings.storePathDLedgerCommitLog)[0]) || 0
    })
    this.#deletedBelow = Math.max(this.#deletedBelow, ...firsts)
    return this.#deletedBelow
  }

  missing(): string | undefined {
    if (this.#sendingCount > 0) return 'a producer does not get its last response'
    // docs/concepts/overview.md: "expired segments are deleted, consumed or not"
    const deletedBelow = this.deletedBelow()
    for (const { name, position } of this.acknowledged) {
      if (name.startsWith('rollback') || position < deletedBelow) continue
      for (const [recipient, consumed] of this.#consumed) {
        if (consumed.has(name)) continue
        return `${name} of ${brokerNameOf(this.#world.scenario)} never reaches ${recipient}`
      }
    }
    return undefined
  }

  /** It stays connected after its last send, for check-backs. */
  startProducer(name: string, address?: string): void {
    const world = this.#world
    const client = new SimClient(world, name, address)
    const heartbeat = producerHeartbeat(name)
    client.heartbeat = heartbeat
    client.onRequest = (command) => {
      if (command.code !== RequestCode.CHECK_TRANSACTION_STATE) return
      client.run(() => end(client, command.ext.msgId ?? '', checkedHalfOf(command)))
    }
    this.#sendingCount++
    client.run(async () => {
      for (; world.phase === 'trouble'; await client.pause(world.scenario.sendMs)) {
        await this.#send(client)
      }
      this.#sendingCount--
      for (; world.phase === 'calm'; await client.pause(700)) await client.ask(heartbeat)
    })
  }

  async #send(client: SimClient): Promise<void> {
    const { loop, nodes, random, scenario } = this.#world
    const kind = pick(random, KINDS)
    const name = `${kind}-${this.#sentCount++}`
    const isHalf = kind === 'commit' || kind === 'rollback'
    if (kind === 'timer') this.#dueMs.set(name, loop.wallMs() + Math.floor(random() * 3_000))
    const properties = {
      UNIQ_KEY: name,
      ...(kind === 'timer' && { TIMER_DELIVER_MS: `${this.#dueMs.get(name)}` }),
      ...(isHalf && { TRAN_MSG: 'true', PGROUP: 'P' }),
    }
    const fields = { e: pick(random, QUEUE_IDS), g: loop.wallMs() }
    const body = name.padEnd(scenario.standby?.hasRetention ? 1_500 : 0)
    const response = await client.ask(sendOf(ORDERS, [{ body, properties }], fields), name)
    if (response?.code !== ResponseCode.SUCCESS) return
    const { msgId = '' } = response.ext
    const position = parseOffsetMessageId(msgId).physicalOffset
    const address = Buffer.from(msgId, 'hex').subarray(0, 4).join('.')
    const leader = nodes.find(({ host }) => host.address === address) as SimNode
    this.acknowledged.add({ name, acknowledgedMs: loop.wallMs(), leader, position })
    this.#world.count('acknowledged')
    if (!isHalf) return
    client.run(async () => {
      await client.pause(300)
      await end(client, name, halfOf(response))
    })
  }
}

async function end(client: SimClient, msgId: string, half: Fields): Promise<void> {
  await client.ask(endOf(msgId, msgId.startsWith('commit'), half), msgId)
}
