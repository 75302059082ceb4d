/**
 * Tells the threads with clients' sockets where this node hands on what only the leader can do: to
 * the leader that it follows. Its address is in the first entry of its term. A node that has left
 * the group goes on with that, because clients keep their routes for a while; the name servers tell
 * it who leads. For
 * the same reason the leader of a new group first hands on to another group.
 */
import type { Clock } from '@ringledger/base'
import type { RaftGroupView } from '@ringledger/engine/internal'
import type { NodeSettings } from '../../settings/node-settings.ts'
import type { ClusterResponses } from '../../shared/cluster-questions.ts'
import { type CorePort, MEMBERS_CHANGED, type RoleName } from '../../shared/core-port-api.ts'
import type { ForwardedKinds } from '../../shared/leader-requests.ts'
import type { StateRecord } from '../../state/records.ts'
import type { BrokerService } from '../context/broker-service.ts'
import type { BrokerReport } from '../context/report.ts'
import type { StateView } from '../context/store-view.ts'

const NOT_FOLLOWING = -1
/** A node that has left asks so often who leads, until no client has a route with it any more. */
const ASK_EVERY_MS = 200
const ASK_FOR_MS = 120_000

interface Target {
  readonly address: string
  readonly relayed: ForwardedKinds
}

const NOBODY: Target = { address: '', relayed: 'all' }

export interface ForwardingTargetDependencies {
  readonly port: Pick<CorePort, 'forwardTo'>
  readonly clock: Clock
  readonly settings: Pick<NodeSettings, 'brokerName' | 'dLegerSelfId' | 'followersTakeSends'>
  readonly store: { readonly state: Pick<StateView, 'term' | 'leaderAddress'> }
}

export class ForwardingTarget implements BrokerService {
  readonly runsOn = 'every node'
  nextMs: number = Number.POSITIVE_INFINITY
  readonly #parts: ForwardingTargetDependencies
  readonly #ask: BrokerReport['askCluster']
  /** Term of the leader that this node follows. */
  #followedTerm = NOT_FOLLOWING
  /** What the other threads were told last. */
  #target = NOBODY
  /** The group that helps this one while clients learn of it. */
  #helper = NOBODY
  #isServing = false
  /** The leader that was followed last, or that the name servers have named since. */
  #lastLeader = ''
  #hasLeft = false
  #asksUntilMs = Number.NEGATIVE_INFINITY

  constructor(
    parts: ForwardingTargetDependencies,
    { askCluster }: Pick<BrokerReport, 'askCluster'>,
  ) {
    this.#parts = parts
    this.#ask = askCluster
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    // The answer plans the next question, so that none pile up at a slow name server.
    this.nextMs = Number.POSITIVE_INFINITY
    // Every group has a topic of its own name.
    this.#ask({ routes: [this.#parts.settings.brokerName], consumers: [] })
    return false
  }

  onClusterResponses({ routes }: ClusterResponses): void {
    if (!this.#hasLeft) return
    const { brokerName } = this.#parts.settings
    this.#lastLeader = routes.get(brokerName)?.get(brokerName)?.members[0] ?? this.#lastLeader
    this.#planQuestion()
    this.#update()
  }

  #planQuestion(): void {
    const atMs = this.#parts.clock.monotonicMs() + ASK_EVERY_MS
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

  /** Counts while this node leads; an empty address: it does everything by itself. */
  setHelper(address: string, relayed: ForwardedKinds): void {
    this.#helper = { address, relayed }
    this.#update()
  }

  onRole(role: RoleName, term: number, leaderId: string): void {
    this.#followedTerm = role === 'follower' && leaderId !== '' ? term : NOT_FOLLOWING
    this.#update()
  }

  onRecord(record: StateRecord): void {
    if (record.kind === 'barrier') this.#update()
  }

  onMembers(question: number, _refusal: string, { members }: RaftGroupView): void {
    if (question !== MEMBERS_CHANGED) return
    this.#hasLeft = !members.some(({ id }) => id === this.#parts.settings.dLegerSelfId)
    // One that never had a leader is about to join.
    if (this.#hasLeft && this.#lastLeader !== '') {
      this.#asksUntilMs = this.#parts.clock.monotonicMs() + ASK_FOR_MS
      this.#planQuestion()
    }
    this.#update()
  }

  onReplaced(): void {
    this.#update()
  }

  #update(): void {
    const { port, settings, store } = this.#parts
    const followed = this.#followedTerm === store.state.term ? store.state.leaderAddress : ''
    if (followed !== '') this.#lastLeader = followed
    const leader = followed === '' && this.#hasLeft ? this.#lastLeader : followed
    const relayed = settings.followersTakeSends ? 'all' : 'all but sends'
    const target = this.#isServing ? this.#helper : ({ address: leader, relayed } as const)
    const isSame = target.address === '' || target.relayed === this.#target.relayed
    if (target.address === this.#target.address && isSame) return
    this.#target = target
    port.forwardTo(target.address, target.relayed)
  }
}
