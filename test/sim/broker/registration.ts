/**
 * Stands in for a broker's main thread, which starts real workers: passes the notes of the other
 * threads to the shipped registrar and cluster view, and their results back.
 */
import { ClusterView } from '../../../packages/broker/src/process/cluster-view.ts'
import { Registrar } from '../../../packages/broker/src/process/registrar.ts'
import {
  followerBrokerId,
  type NodeSettings,
} from '../../../packages/broker/src/settings/node-settings.ts'
import type {
  BrokerCommand,
  BrokerNote,
  CoreNote,
} from '../../../packages/broker/src/shared/wiring.ts'

export class Registration {
  role = 'follower'
  leaderId = ''
  isAdmitted = false
  #term = 0
  #servingTerm = -1
  #isMember: boolean
  #version: { counter: number; timestampMs: number } | undefined
  readonly #topics = new Map<string, string>()
  readonly #selfId: string
  readonly #registrar: Registrar
  readonly #clusterView: ClusterView
  readonly #tell: (command: BrokerCommand) => void

  constructor(settings: NodeSettings, tell: (command: BrokerCommand) => void) {
    const { nameServers, brokerName, brokerIP1, listenPort } = settings
    const credentials = settings.access?.innerCredentials
    this.#selfId = settings.dLegerSelfId
    this.#isMember = !settings.joinsGroup
    this.#tell = tell
    this.#clusterView = new ClusterView({ nameServers, brokerName, credentials })
    this.#registrar = new Registrar({
      nameServers,
      clusterName: settings.brokerClusterName,
      brokerName,
      selfId: this.#selfId,
      brokerAddress: `${brokerIP1}:${listenPort}`,
      haServerAddress: `${brokerIP1}:${listenPort + 1}`,
      takesSends: settings.followersTakeSends,
      periodMs: settings.registerNameServerPeriod,
      onStandIns: (areGiven) => tell({ kind: 'standIns', areGiven }),
      log: () => {},
    })
  }

  get isServing(): boolean {
    return this.role === 'leader' && this.#servingTerm === this.#term
  }

  onNote(note: CoreNote | BrokerNote): void {
    if (note.kind === 'standing') this.isAdmitted = !note.isRecovering
    else if (note.kind === 'askCluster') {
      void this.#clusterView.ask(note.questions).then((answers) => {
        this.#tell({ kind: 'cluster', answers })
      })
    } else if (this.#changesRoute(note)) this.#register()
  }

  close(): Promise<void> {
    return this.#registrar.close(this.#brokerId)
  }

  get #brokerId(): number {
    return this.isServing ? 0 : followerBrokerId(this.#selfId)
  }

  #changesRoute(note: CoreNote | BrokerNote): boolean {
    if (note.kind === 'serving') this.#servingTerm = note.term
    else if (note.kind === 'role') {
      this.role = note.role
      this.#term = note.term
      this.leaderId = note.leaderId
    } else if (note.kind === 'topics') {
      this.#version = note
      for (const [topic, config] of note.changed) {
        if (config === '') this.#topics.delete(topic)
        else this.#topics.set(topic, config)
      }
    } else if (note.kind === 'members') {
      const wasMember = this.#isMember
      this.#isMember = note.members.some(({ id }) => id === this.#selfId)
      if (wasMember && !this.#isMember) this.#registrar.withdraw(followerBrokerId(this.#selfId))
      return !wasMember
    } else return false
    return true
  }

  #register(): void {
    if (this.#version === undefined || !this.#isMember) return
    if (this.leaderId === '' || (this.role === 'leader' && !this.isServing)) return
    const { counter, timestampMs } = this.#version
    const version = { stateVersion: this.#term, counter, timestampMs }
    this.#registrar.register({ brokerId: this.#brokerId, ...version, topics: this.#topics })
  }
}
