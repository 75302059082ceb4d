/**
 * Orderly consumers of one broker group. Owns the promises that no queue is granted to a second
 * consumer while the first may consume it, even if a promotion has lost that grant, and that the
 * promoted site grants locks again (docs/design/restore.md).
 */
import { RequestCode } from '@ringledger/protocol'
import { SimClient } from '../../clients/client.ts'
import { ensure } from '../../failure.ts'
import { ORDERS } from '../applications.ts'
import type { Environment, Model } from '../environment.ts'
import { isGranted } from '../ordered-consumers.ts'
import { brokerNameOf, pick } from '../settings.ts'
import type { Orders } from './orders.ts'

// docs/design/restore.md: "Clients stop consuming 30 s after their last renewal"
const HELD_MS = 30_000

export class SiteLocks implements Model {
  readonly #world: Environment
  readonly #orders: Orders
  /** The oldest first. */
  readonly #grants: { readonly consumerGroup: string; readonly untilMs: number }[] = []
  #grantsInCalm = false

  constructor(world: Environment, orders: Orders) {
    this.#world = world
    this.#orders = orders
    const [holder, rival] = [new SimClient(world, 'locker0'), new SimClient(world, 'locker1')]
    holder.run(() => this.#acquire(holder))
    rival.run(() => this.#compete(rival))
  }

  missing(): string | undefined {
    return this.#grantsInCalm ? undefined : 'a free queue is never locked'
  }

  /** Each lock is of a new consumer group, so that no earlier record protects its queue. */
  async #acquire(client: SimClient): Promise<void> {
    const world = this.#world
    for (let count = 0; !this.#grantsInCalm; await client.pause(400)) {
      const grant = { consumerGroup: `Locking${count++}`, untilMs: world.loop.nowMs + HELD_MS }
      if (!(await this.#lock(client, grant.consumerGroup))) continue
      this.#grants.push(grant)
      this.#grantsInCalm = world.phase !== 'trouble'
      world.count('siteLocks')
    }
  }

  async #compete(client: SimClient): Promise<void> {
    const { loop, random } = this.#world
    for (; !this.#grantsInCalm; await client.pause(400)) {
      const held = this.#grants.filter(({ untilMs }) => loop.nowMs < untilMs)
      if (held.length === 0) continue
      const { consumerGroup, untilMs } = pick(random, random() < 0.5 ? held : held.slice(-3))
      const isTaken = (await this.#lock(client, consumerGroup)) && loop.nowMs < untilMs
      ensure(!isTaken, `two consumers of ${consumerGroup} hold the lock of one queue`)
    }
  }

  /** False for a grant that may be the old site's. */
  async #lock(client: SimClient, consumerGroup: string): Promise<boolean> {
    // docs/operate/disaster-recovery.md: "it keeps serving the clients that reach it"
    const wasSplit = this.#orders.isSplit
    const mqSet = [{ topic: ORDERS, brokerName: brokerNameOf(this.#world.scenario), queueId: 0 }]
    const body = { consumerGroup, clientId: client.name, mqSet }
    const response = await client.ask({ code: RequestCode.LOCK_BATCH_MQ, body }, consumerGroup)
    return isGranted(response) && !wasSplit && !this.#orders.isSplit
  }
}
