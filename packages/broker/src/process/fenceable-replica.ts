/**
 * Runs a replica until its broker group is superseded. Invariant: a fenced replica has no thread
 * and no port but that of the metrics, so it serves nothing and deletes nothing. Its process stays
 * up, because a supervisor would only restart it, and it may run other broker groups.
 */

import type { Succession } from '@ringledger/base'
import { type LogSink, logEvent } from '@ringledger/base'
import { emptyFencedStore, isRemovedReplica, mustJoin, NodeDisk, storeLayout } from '@ringledger/io'
import { isWitness, type NodeSettings } from '@ringledger/settings'
import { ledgerSettingsOf } from '../settings/ledger-settings.ts'
import { withListenAddresses } from '../settings/listen-addresses.ts'
import { BrokerMetrics } from './broker-metrics.ts'
import { addFencedSamples } from './node-samples.ts'
import { type BrokerStatus, idleState, type RunningBroker } from './node-state.ts'
import { Fence } from './succession.ts'
import { SuccessionExchange } from './succession-exchange.ts'

/** An unreachable name server delays a start by at most this time. */
const FIRST_QUERY_MS = 1_000
const CONTACT_EVERY_MS = 5_000

type Replica = RunningBroker & { readonly isRegistering?: boolean; abort(): Promise<void> }
export type StartReplica = (
  settings: NodeSettings,
  onSuperseded: (succession: Succession) => void,
) => Promise<Replica>

export class FenceableReplica implements RunningBroker {
  readonly #serving = Promise.withResolvers<void>()
  readonly #failed = Promise.withResolvers<never>()
  readonly whenServing: Promise<void> = this.#serving.promise
  readonly whenFailed: Promise<never> = this.#failed.promise
  readonly #settings: NodeSettings
  readonly #log: LogSink
  readonly #place: number
  readonly #startReplica: StartReplica
  readonly #fence: Fence
  readonly #exchange: SuccessionExchange
  #isClosing = false
  #replica: Replica | undefined
  #metrics: BrokerMetrics | undefined
  #timer: NodeJS.Timeout | undefined
  #fencing: Promise<void> | undefined

  /** `place`: 1 for the first replica of the process. */
  constructor(settings: NodeSettings, log: LogSink, place: number, startReplica: StartReplica) {
    this.#settings = settings
    this.#log = log
    this.#place = place
    this.#startReplica = startReplica
    const onFenced = (): void => {
      // During a start, `#run` notices it.
      if (this.#replica === undefined || this.#isClosing) return
      this.#fencing = this.#stop().catch(this.#failed.reject)
    }
    this.#fence = new Fence({ settings, disk: new NodeDisk(), log, onFenced })
    this.#exchange = new SuccessionExchange(settings, this.#fence)
    this.whenFailed.catch(() => {})
  }

  async start(): Promise<void> {
    try {
      await this.#queryFirst()
      await this.#run()
    } catch (error) {
      await this.#exchange.close()
      throw error
    }
    this.#timer = setInterval(() => this.#contactNameServers(), CONTACT_EVERY_MS)
  }

  status(): BrokerStatus {
    const role = this.#fence.succession === undefined ? 'follower' : 'fenced'
    return this.#replica?.status() ?? { ...idleState(role), mainUtilization: 0 }
  }

  moveTo(address: string): void {
    this.#replica?.moveTo(address)
  }

  preferLeader(id: string): void {
    this.#replica?.preferLeader(id)
  }

  async close(): Promise<void> {
    this.#isClosing = true
    clearInterval(this.#timer)
    await this.#fencing
    await Promise.all([this.#exchange.close(), this.#replica?.close(), this.#metrics?.close()])
  }

  /** After a long outage, retention would delete at once what only this replica has. */
  async #queryFirst(): Promise<void> {
    if (this.#fence.succession !== undefined) return
    const timeout = Promise.withResolvers<void>()
    const timer = setTimeout(timeout.resolve, FIRST_QUERY_MS)
    await Promise.race([this.#exchange.query(), timeout.promise])
    clearTimeout(timer)
  }

  async #run(): Promise<void> {
    const fence = this.#fence
    if (fence.succession === undefined) {
      const given = this.#settings
      const settings = mustJoin(ledgerSettingsOf(given).store)
        ? { ...given, joinsGroup: true }
        : given
      this.#replica = await this.#startReplica(settings, (claim) => fence.onClaim(claim))
      void this.#replica.whenServing.then(this.#serving.resolve)
      this.#replica.whenFailed.catch((error) => {
        if (fence.succession === undefined) this.#failed.reject(error)
      })
    }
    if (fence.succession !== undefined) await this.#stop()
  }

  #contactNameServers(): void {
    if (this.#fence.succession !== undefined) this.#exchange.announce()
    // A replica that registers learns of a successor from the rejection.
    else if (!this.#replica?.isRegistering) void this.#exchange.query()
  }

  async #stop(): Promise<void> {
    const replica = this.#replica
    this.#replica = undefined
    await replica?.abort()
    const { store } = ledgerSettingsOf(this.#settings)
    if (!isWitness(this.#settings) || !isRemovedReplica(new NodeDisk(), storeLayout(store))) {
      return await this.#showFenced()
    }
    // It has no entry that a data replica lacks, and no port through which a tool could reset it.
    this.#log('info', 'this witness was removed from a superseded broker group: emptying its store')
    await emptyFencedStore(store)
    this.#fence.succession = undefined
    await this.#run()
  }

  async #showFenced(): Promise<void> {
    const settings = { ...withListenAddresses(this.#settings), groupAddress: '' }
    const { metrics, brokerName, dLegerSelfId: replica } = settings
    this.#metrics =
      metrics &&
      new BrokerMetrics({
        settings,
        metrics,
        status: () => this.status(),
        probed: () => ({
          followerProblem: '',
          isStopping: false,
          sinceLeadingMs: Number.POSITIVE_INFINITY,
        }),
        log: this.#log,
      })
    this.#metrics?.start((samples) => addFencedSamples(samples, this.#place))
    await this.#metrics?.listen()
    this.#exchange.announce()
    const line =
      `${replica} is fenced: the group id ${this.#fence.groupId} of ${brokerName} is superseded. ` +
      'It serves nothing and deletes nothing (docs/operate/disaster-recovery.md)'
    logEvent(this.#log, line, 'raft.replica_fenced', { replica })
  }
}
