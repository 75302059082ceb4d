/**
 * What a promotion promises for one broker group: it loses nothing from before the time that it
 * prints, the old site is fenced and leaves the routes, and it can export all that was lost.
 */
import { decodeMessage, RequestCode } from '@ringledger/protocol'
import { messagesAfterFork } from '../../../../packages/broker/src/process/fenced-store.ts'
import { readStoredMessage } from '../../../../packages/broker/src/service/common/messages/read-message.ts'
import type { BrokerStore } from '../../../../packages/store/src/store/broker-store.ts'
import { SimClient } from '../../clients/client.ts'
import { Ending } from '../../ending.ts'
import { ensure } from '../../failure.ts'
import { ORDERS } from '../applications.ts'
import type { BrokerGroup } from '../broker-group.ts'
import { awaitNoProblem } from '../environment.ts'
import { nameOf } from '../history.ts'
import type { FifoClients } from './fifo.ts'
import type { Order, Orders } from './orders.ts'
import { nodesOf, replicasOf } from './outage.ts'
import type { Site } from './scenario.ts'
import type { SiteNode } from './site-node.ts'

/** Until the last response of a fenced leader has arrived. */
const IN_FLIGHT_MS = 300

export function groupIdOf({ leader }: BrokerGroup): string {
  return (leader as SiteNode | undefined)?.fence?.groupId ?? ''
}

export class Succession {
  readonly #group: BrokerGroup
  readonly #orders: Orders
  readonly #site: Site
  readonly #oldGroupId: string
  #disasterMs = 0
  #completeUntilMs = 0
  #isWatching = false

  /** For a broker group that has a leader. `site` is going to be promoted. */
  constructor(group: BrokerGroup, orders: Orders, site: Site) {
    this.#group = group
    this.#orders = orders
    this.#site = site
    this.#oldGroupId = groupIdOf(group)
  }

  onDisaster(): void {
    this.#disasterMs = this.#group.loop.wallMs()
  }

  /** `printed`: the output of the command that has succeeded. */
  onPromoted(printed: string): void {
    const { name, nameServers } = this.#group
    const time = new RegExp(`${name} is complete up to (\\d.*?[+-]\\d\\d:\\d\\d)`).exec(
      printed,
    )?.[1]
    if (time !== undefined) this.#completeUntilMs = Date.parse(time)
    this.#isWatching = true
    for (const address of nameServers.addresses) {
      const client = new SimClient(this.#group, 'routeWatcher')
      client.run(() => this.#watchRoutes(client, address))
    }
  }

  /** Once the old site is back. Returns the fenced replicas. */
  async check(mayKeepGroupId: boolean, fifo?: FifoClients): Promise<SiteNode[]> {
    const group = this.#group
    const { loop, name } = group
    await this.#awaitLeader()
    const isForced = this.#leader?.fence?.groupId !== this.#oldGroupId
    ensure(isForced || mayKeepGroupId, `the promotion of ${name} has kept its group id`)
    const old = replicasOf(group).filter(
      ({ fence }) => isForced && fence?.groupId === this.#oldGroupId,
    )
    await awaitNoProblem(loop, () => {
      const running = old.find(
        ({ isFenced, fence }) => !isFenced && fence?.groupId === this.#oldGroupId,
      )
      return running && `${running.name} of ${name} is not fenced`
    })
    await loop.pass(IN_FLIGHT_MS)
    // A witness that was no member any more has emptied its store.
    const fenced = old.filter((one) => one.isFenced || !group.siteWitnesses.includes(one))
    for (const node of fenced) {
      node.stop(Ending.power)
      node.start()
      ensure(node.isFenced, `${node.name} of ${name} is not fenced after a power loss`)
    }
    await this.#awaitLeader()
    this.#isWatching = false
    if (isForced)
      this.#accountForLosses(
        nodesOf(group).filter((node) => fenced.includes(node)),
        fifo,
      )
    return fenced
  }

  get #leader(): SiteNode | undefined {
    return nodesOf(this.#group, this.#site).find(({ isServing }) => isServing)
  }

  #awaitLeader(): Promise<void> {
    const { loop, name } = this.#group
    return awaitNoProblem(loop, () => (this.#leader ? undefined : `${name} has no new leader`))
  }

  /** A name server that has routed to the successor never routes to the old site again. */
  async #watchRoutes(client: SimClient, address: string): Promise<void> {
    const request = { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext: { topic: ORDERS } }
    for (let knowsSuccessor = false; this.#isWatching; await client.pause(150)) {
      const route = (await client.ask(request, '', address))?.body.toString() ?? ''
      const routed = nodesOf(this.#group).filter(({ host, settings: { groupAddress } }) => {
        return route.includes(`"${host.address}:`) || (groupAddress && route.includes(groupAddress))
      })
      const old = routed.find(({ site }) => site !== this.#site)
      ensure(!knowsSuccessor || !old, `${address} routes to the superseded ${old?.name}: ${route}`)
      const isForced = (this.#leader?.fence?.groupId ?? this.#oldGroupId) !== this.#oldGroupId
      knowsSuccessor ||= isForced && old === undefined && routed.length > 0
    }
    await client.disconnect()
  }

  #accountForLosses(fenced: readonly SiteNode[], fifo?: FifoClients): void {
    const { acknowledged } = this.#orders
    const store = this.#leader?.store as BrokerStore
    const deletedBelow = this.#orders.deletedBelow()
    const exported = new Set(
      fenced.flatMap(({ settings, disk }) => [...messagesAfterFork(settings, disk).map(nameOf)]),
    )
    fifo?.onExported(this.#group, exported, this.#completeUntilMs)
    for (const order of acknowledged) {
      const { name, leader, position, acknowledgedMs } = order
      const isNew = (leader as SiteNode).site === this.#site && acknowledgedMs > this.#disasterMs
      if (isNew || position < deletedBelow || has(store, order)) continue
      const lost = `${name} of ${this.#group.name} is lost`
      ensure(acknowledgedMs >= this.#completeUntilMs, `${lost}, but was reported as replicated`)
      ensure(exported.has(name), `${lost}, and no fenced replica exports it`)
      // docs/operate/disaster-recovery.md: "Acknowledged messages that the survivor lacks are lost"
      acknowledged.delete(order)
      this.#group.count('lostAndExported')
    }
  }
}

function has(store: BrokerStore, { name, position }: Order): boolean {
  const bytes = readStoredMessage({ store }, position)
  return bytes !== undefined && nameOf(decodeMessage(bytes, 0)) === name
}
