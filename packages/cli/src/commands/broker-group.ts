/** The lifecycle of one broker group's replica in this process: start, status and shutdown. */

import { formatHostPort, residentBytes, sinkOf } from '@ringledger/base'
import type { ChangeBrokerGroups, RunningBroker } from '@ringledger/broker'
import type { BrokerConfig } from '@ringledger/config'
import { withPreferredLeader } from '@ringledger/config'
import { firstAddress } from '@ringledger/config/environment'
import { describeTls } from '@ringledger/config/tls'
import type { Logger } from '../log.ts'
import { AdvertisedHost } from './advertised-host.ts'

export type StartBroker = typeof import('@ringledger/broker').startBroker

export class BrokerGroup {
  config: BrokerConfig
  readonly #startBroker: StartBroker
  readonly #log: Logger
  #broker: RunningBroker | undefined
  #work = ''
  #stopFollowing: () => void = () => {}

  constructor(config: BrokerConfig, log: Logger, startBroker: StartBroker) {
    this.config = config
    this.#startBroker = startBroker
    this.#log = log
  }

  get name(): string {
    return this.config.settings.brokerName
  }

  /**
   * Resolves when clients can connect. `onWaits` is called if a new broker group waits for its
   * replicas, `changeGroups` for an admin request to add or remove a broker group.
   * @throws LedgerError as `startBroker` does
   */
  async start(onWaits?: () => void, changeGroups?: ChangeBrokerGroups): Promise<RunningBroker> {
    const { settings } = this.config
    const host = new AdvertisedHost(settings.brokerIP1, firstAddress(), this.#log)
    const brokerIP1 = await host.find()
    const broker = await this.#startBroker(
      { ...settings, brokerIP1 },
      sinkOf(this.#log),
      (text) => {
        this.#work = text
      },
      onWaits,
      changeGroups,
      sinkOf(this.#log),
    )
    this.#broker = broker
    if (this.config.settings !== settings) this.shareProcess()
    this.#stopFollowing = host.follow((address) => broker.moveTo(address))
    if (broker.status().role === 'fenced') return broker
    const id = settings.dLegerSelfId
    const own = settings.peers.find((peer) => peer.id === id)
    if (own?.witness) {
      this.#log.info(
        { id, address: formatHostPort(own) },
        `witness of ${settings.brokerName} is listening`,
      )
      return broker
    }
    const address = formatHostPort({ host: brokerIP1, port: settings.listenPort })
    this.#log.info({ id, address }, `broker ${settings.brokerName} is listening`)
    if (settings.tls !== undefined) this.#log.info({}, describeTls(settings.tls.server))
    void broker.whenServing.then(() => this.#log.info({ id }, 'broker serves'))
    return broker
  }

  /** Another broker group was added to the process: sets a preferred leader to spread the load. */
  shareProcess(): void {
    // A configured list must not be replaced by its first id.
    if (this.config.settings.preferredLeaderIds.length > 1) return
    this.config = withPreferredLeader(this.config)
    const [id] = this.config.settings.preferredLeaderIds
    if (id !== undefined) this.#broker?.preferLeader(id)
  }

  async close(): Promise<void> {
    this.#stopFollowing()
    const broker = this.#broker
    this.#broker = undefined
    await broker?.close()
  }

  /** The utilization is that since the last such line, or since the start. */
  logStatus(): void {
    const broker = this.#broker
    if (broker === undefined) {
      const work = this.#work === '' ? 'starting' : `starting: ${this.#work}`
      this.#log.info({}, `status: ${work}`)
      return
    }
    const { mainUtilization, members, ...status } = broker.status()
    const ids = members
      .map(
        ({ id, votes, witness }) =>
          `${id}${witness ? ' (witness)' : ''}${votes ? '' : ' (learner)'}`,
      )
      .join(', ')
    const group = ids === '' ? {} : { members: ids }
    const utilization = mainUtilization.toFixed(4)
    this.#log.info(
      { ...status, ...group, residentBytes: residentBytes(), mainUtilization: utilization },
      'status',
    )
  }
}
