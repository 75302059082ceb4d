/**
 * Stands in for a broker's main thread, which starts real workers: passes the notes of the other
 * threads to the shipped registrar, cluster view and client routing, and their results back.
 */
import { isSlow, type Succession } from '@ringledger/base'
import type { ReplicaView } from '@ringledger/engine/internal'
import { ClientRouting } from '../../../packages/broker/src/process/client-routing.ts'
import { ClusterView } from '../../../packages/broker/src/process/cluster-view.ts'
import { CoreWatch } from '../../../packages/broker/src/process/core-watch.ts'
import type { NodeState } from '../../../packages/broker/src/process/node-state.ts'
import { Registrar } from '../../../packages/broker/src/process/registrar.ts'
import {
  type BrokerCommand,
  type BrokerNote,
  type ClientPortCommand,
  type CoreNote,
  portCommandOf,
} from '../../../packages/broker/src/shared/wiring.ts'
import {
  followerBrokerId,
  type NodeSettings,
} from '../../../packages/settings/src/node-settings.ts'

interface RegistrationDependencies {
  /** Whether the replica forwards, redirects and resets its clients' connections. */
  readonly routesClients: boolean
  tell(command: BrokerCommand): void
  tellPorts(command: ClientPortCommand): void
  onUnregistered(isUnregistered: boolean): void
  /** A peer or a name server has passed on a claim: see `Fence.onClaim`. */
  onSuperseded?(succession: Succession): void
}

export class Registration {
  role = 'follower'
  leaderId = ''
  isAdmitted = false
  term = 0
  #servingTerm = -1
  #isMember: boolean
  #members: readonly ReplicaView[] = []
  #isOutpaced = false
  #isClosed = false
  #hasPorts = false
  #version: { counter: number; timestampMs: number } | undefined
  readonly #topics = new Map<string, string>()
  readonly #selfId: string
  /** Without a site nothing reads the registered group id, so a new one is not sent at once. */
  readonly #hasSite: boolean
  readonly #onSuperseded: RegistrationDependencies['onSuperseded']
  readonly #registrar: Registrar
  readonly #coreWatch: CoreWatch
  readonly #clusterView: ClusterView
  readonly #clientRouting: ClientRouting | undefined
  readonly #tell: (command: BrokerCommand) => void
  readonly #tellPorts: (command: ClientPortCommand) => void

  constructor(
    settings: NodeSettings,
    { routesClients, tell, tellPorts, onUnregistered, onSuperseded }: RegistrationDependencies,
  ) {
    const { nameServers, brokerName, brokerIP1, listenPort, groupAddress } = settings
    const credentials = settings.access?.innerCredentials
    this.#selfId = settings.dLegerSelfId
    this.#isMember = !settings.joinsGroup
    this.#hasSite = settings.siteName !== ''
    this.#tell = tell
    this.#onSuperseded = onSuperseded
    this.#tellPorts = tellPorts
    this.#coreWatch = new CoreWatch(settings, () => {})
    this.#clusterView = new ClusterView({ nameServers, brokerName, credentials })
    this.#registrar = new Registrar({
      nameServers,
      clusterName: settings.brokerClusterName,
      brokerName,
      selfId: this.#selfId,
      brokerAddress: `${brokerIP1}:${listenPort}`,
      haServerAddress: `${brokerIP1}:${listenPort + 1}`,
      siteName: settings.siteName,
      // Only runs with configuration files give their name servers users.
      ...(settings.configFile && { credentials }),
      onSuperseded,
      periodMs: settings.registerNameServerPeriod,
      onReachability: () => onUnregistered(this.#registrar.isUnregistered),
      log: () => {},
      ...(groupAddress && { groupAddress, followerId: followerBrokerId(this.#selfId) }),
    })
    if (!routesClients) return
    this.#clientRouting = new ClientRouting({
      electionTimeoutMs: settings.electionTimeoutMs,
      publish: (routing, isLeaderless) => tellPorts({ kind: 'routing', routing, isLeaderless }),
      resetClients: () => tellPorts({ kind: 'resetClients' }),
      onLeaderless: (isLeaderless) => {
        tell({ kind: 'leaderless', isLeaderless })
        if (!this.#isClosed) this.#registrar.setLeaderless(isLeaderless)
      },
    })
  }

  get isServing(): boolean {
    return this.role === 'leader' && this.#servingTerm === this.term
  }

  onNote(note: CoreNote | BrokerNote): void {
    if (note.kind === 'standing') {
      this.isAdmitted = !note.isRecovering
      const hasChanged = this.#registrar.identify(note.groupId, note.supersedes)
      if (hasChanged && (this.#hasSite || note.supersedes.length > 0)) this.#registrar.repeat()
    } else if (note.kind === 'superseded') this.#onSuperseded?.(note.succession)
    else if (note.kind === 'health') this.#isOutpaced = note.health.isOutpaced === true
    else if (note.kind === 'greeting') this.#clientRouting?.onGreeting(note.id, note.greeting)
    else if (note.kind === 'formerLeaderDrains') this.#tellPorts(note)
    else if (note.kind === 'followerStops' || note.kind === 'forwarderLost') {
      this.#tellPorts(portCommandOf(note))
    } else if (note.kind === 'askCluster') {
      void this.#clusterView.ask(note.request).then((responses) => {
        this.#tell({ kind: 'response', id: note.id, result: responses })
      })
    } else if (this.#changesRoute(note)) this.#register()
    this.#routeClients()
  }

  onPortsOpen(pulses: SharedArrayBuffer): void {
    this.#coreWatch.start(pulses, () => this.#routeClients())
    this.#hasPorts = true
    this.#routeClients()
  }

  /** Leaves the routes. Clients are still routed. */
  close(): Promise<void> {
    this.#isClosed = true
    return this.#registrar.close(this.#brokerId)
  }

  get #brokerId(): number {
    return this.isServing ? 0 : followerBrokerId(this.#selfId)
  }

  #changesRoute(note: CoreNote | BrokerNote): boolean {
    if (note.kind === 'serving') this.#servingTerm = note.term
    else if (note.kind === 'role') {
      this.role = note.role
      this.term = note.term
      this.leaderId = note.leaderId
    } else if (note.kind === 'standbySite') {
      const isStandby = note.progress !== undefined
      if (isStandby === this.#registrar.isStandby) return false
      this.#registrar.isStandby = isStandby
    } else if (note.kind === 'topics') {
      this.#version = note
      for (const [topic, config] of note.changed) {
        if (config === '') this.#topics.delete(topic)
        else this.#topics.set(topic, config)
      }
    } else if (note.kind === 'members') {
      this.#members = note.members
      this.#clientRouting?.onMembers(note.members.map(({ id }) => id))
      const wasMember = this.#isMember
      this.#isMember = note.members.some(({ id }) => id === this.#selfId)
      if (wasMember && !this.#isMember) this.#registrar.withdraw(followerBrokerId(this.#selfId))
      return !wasMember
    } else return false
    return true
  }

  #routeClients(): void {
    const reported = { role: this.role, leaderId: this.leaderId, serving: this.isServing }
    const { role, leaderId, serving } = this.#coreWatch.correct(reported as NodeState)
    const leads = role === 'leader'
    const leader = this.#members.find(({ id }) => id === leaderId)
    const hasBetterLeader = !leads && leaderId !== '' && !isSlow(leader?.degraded)
    const leadership = { leaderId, leads, serving, isSlow: hasBetterLeader && this.#isOutpaced }
    if (this.#hasPorts) this.#clientRouting?.update({ ...leadership, isMember: this.#isMember })
  }

  #register(): void {
    if (this.#version === undefined || !this.#isMember || this.#isClosed) return
    if (this.leaderId === '' && !this.#registrar.isStandby) return
    if (this.role === 'leader' && !this.isServing) return
    const { counter, timestampMs } = this.#version
    const version = { stateVersion: this.term, counter, timestampMs }
    this.#registrar.register({ brokerId: this.#brokerId, ...version, topics: this.#topics })
  }
}
