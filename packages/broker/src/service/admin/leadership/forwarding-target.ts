/**
 * Sets the address to which the threads with client sockets forward leader-only requests. A
 * follower forwards to its leader, whose address is in the first entry of the term. A removed
 * replica keeps forwarding, because clients cache their routes; it gets the current leader from the
 * name servers. For the same reason, the leader of a new broker group initially forwards to another
 * broker group.
 */

import type { RaftGroupView } from '@ringledger/engine/internal'
import { REMOVED_FORWARDS_MS } from '@ringledger/network/shared'
import type { StateRecord } from '@ringledger/store/state'
import { ownAddress } from '../../../shared/addresses/own-host.ts'
import type { ClusterResponses } from '../../../shared/cluster-questions.ts'
import { MEMBERS_CHANGED, type RoleName } from '../../../shared/core-port-api.ts'
import type { ForwardedKinds } from '../../../shared/leader-requests.ts'
import type { BrokerService } from '../../common/context/broker-service.ts'
import type { Needs } from '../../common/context/context.ts'
import type { BrokerReport } from '../../common/context/report.ts'

const NOT_FOLLOWING = -1
/** A removed replica polls for the leader at this interval. */
const ASK_EVERY_MS = 200

interface Target {
  readonly address: string
  readonly forwarded: ForwardedKinds
}

const NOBODY: Target = { address: '', forwarded: 'all' }

export type ForwardingTargetDependencies = Needs<'clock' | 'port' | 'settings' | 'store'>

export class ForwardingTarget implements BrokerService {
  readonly runsOn = 'every node'
  nextMs: number = Number.POSITIVE_INFINITY
  readonly #dependencies: ForwardingTargetDependencies
  readonly #ask: BrokerReport['askCluster']
  /** The term of the leader that this replica follows. */
  #followedTerm = NOT_FOLLOWING
  /** The target last sent to the other threads. */
  #target = NOBODY
  /** The broker group that takes this one's requests until clients have the new route. */
  #helper = NOBODY
  #isServing = false
  /** The last other leader in the log, or a newer one from the name servers. */
  #lastLeader = ''
  /** False: this replica is about to join. */
  #hasKnownLeader = false
  #hasLeft = false
  #asksUntilMs = Number.NEGATIVE_INFINITY

  constructor(
    dependencies: ForwardingTargetDependencies,
    { askCluster }: Pick<BrokerReport, 'askCluster'>,
  ) {
    this.#dependencies = dependencies
    this.#ask = askCluster
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    // The response schedules the next query, so that none pile up at a slow name server.
    this.nextMs = Number.POSITIVE_INFINITY
    // Every broker group has a topic with its own name.
    this.#ask({ routes: [this.#dependencies.settings.brokerName], consumers: [] })
    return false
  }

  onClusterResponses({ routes }: ClusterResponses): void {
    if (!this.#hasLeft) return
    const { brokerName } = this.#dependencies.settings
    this.#noteLeader(routes.get(brokerName)?.get(brokerName)?.members[0] ?? '')
    this.#scheduleQuery()
    this.#update()
  }

  /** A former leader can still find itself in the log and in the route. */
  #noteLeader(address: string): void {
    if (address === '' || address === ownAddress(this.#dependencies.settings)) return
    this.#lastLeader = address
  }

  #scheduleQuery(): void {
    const atMs = this.#dependencies.clock.monotonicMs() + ASK_EVERY_MS
    if (atMs < this.#asksUntilMs) this.nextMs = Math.min(this.nextMs, atMs)
  }

  start(): void {
    this.#isServing = true
    this.#update()
  }

  stop(): void {
    this.#isServing = false
    this.#update()
  }

  /** Applies while this replica is the leader. An empty address turns forwarding off. */
  setHelper(address: string, forwarded: ForwardedKinds): void {
    this.#helper = { address, forwarded }
    this.#update()
  }

  onRole(role: RoleName, term: number, leaderId: string): void {
    if (leaderId !== '') this.#hasKnownLeader = true
    this.#followedTerm = role === 'follower' && leaderId !== '' ? term : NOT_FOLLOWING
    this.#update()
  }

  onRecord(record: StateRecord): void {
    if (record.kind !== 'barrier') return
    this.#noteLeader(this.#dependencies.store.state.leaderAddress)
    this.#update()
  }

  onMembers(question: number, _rejection: string, { members }: RaftGroupView): void {
    if (question !== MEMBERS_CHANGED) return
    this.#hasLeft = !members.some(({ id }) => id === this.#dependencies.settings.dLegerSelfId)
    // A leader removed right after its transfer may never apply its successor's first entry.
    if (this.#hasLeft && this.#hasKnownLeader) {
      this.#asksUntilMs = this.#dependencies.clock.monotonicMs() + REMOVED_FORWARDS_MS
      this.#scheduleQuery()
    }
    this.#update()
  }

  onReplaced(): void {
    this.#update()
  }

  #update(): void {
    const { port, settings, store } = this.#dependencies
    const followed = this.#followedTerm === store.state.term ? store.state.leaderAddress : ''
    if (followed !== '') this.#lastLeader = followed
    const isRemoved = this.#hasLeft && this.#hasKnownLeader
    const leader = followed === '' && isRemoved ? this.#lastLeader : followed
    const forwarded = settings.followersTakeSends ? 'all' : 'all but sends'
    const target = this.#isServing ? this.#helper : ({ address: leader, forwarded } as const)
    const isSame = target.address === '' || target.forwarded === this.#target.forwarded
    if (target.address === this.#target.address && isSame) return
    this.#target = target
    port.forwardTo(target.address, target.forwarded)
  }
}
