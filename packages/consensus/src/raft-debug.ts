/**
 * Debug output of a replica: elections, membership, truncation and replication states. Invariant:
 * it only reads, and writes nothing per entry or heartbeat.
 */
import type { DebugLog } from '@ringledger/base'
import { describeMessage, type Effects, type PeerMessage, type Raft } from './core/index.ts'

export class RaftDebug {
  readonly #debug: DebugLog
  readonly #raft: Raft
  #members = ''
  #states = new Map<string, string>()

  constructor(debug: DebugLog, raft: Raft) {
    this.#debug = debug
    this.#raft = raft
  }

  get isOn(): boolean {
    return this.#debug.isOn
  }

  onMessage(message: PeerMessage): void {
    if (isReplication(message)) return
    const { from: peer, type, term } = message
    const line = `received from ${peer}: ${describeMessage(message)}`
    this.#debug.log(line, 'raft.message_received', { peer, type, term })
  }

  onEffects({ roleChange, truncate, send }: Effects): void {
    const { log } = this.#debug
    if (roleChange !== undefined) {
      const { role, term, leaderId, reason } = roleChange
      const fields = { role, term, leader: leaderId ?? undefined }
      log(`role changed to ${role} in term ${term}: ${reason}`, 'raft.role_changed', fields)
    }
    if (truncate !== undefined) {
      const { position } = truncate
      log(`truncating the log at position ${position}`, 'raft.log_truncated', { position })
    }
    for (const message of send) {
      if (isReplication(message)) continue
      const { to: peer, type, term } = message
      log(`sent to ${peer}: ${describeMessage(message)}`, 'raft.message_sent', { peer, type, term })
    }
  }

  /** Sampling keeps the state machine free of log calls. A state shorter than a tick is missed. */
  onTick(): void {
    const { log } = this.#debug
    const { members: list, firstPosition: position } = this.#raft.memberList
    const members = list.map(({ id, votes }) => (votes ? id : `${id}(learner)`)).join(',')
    if (members !== this.#members) {
      log(`membership configuration: ${members}`, 'raft.membership', { members, position })
    }
    this.#members = members
    const before = this.#states
    this.#states = new Map()
    for (const { id: peer, connected, matchPosition, ...progress } of this.#raft.status().peers) {
      const state = connected ? progress.state : 'disconnected'
      this.#states.set(peer, state)
      if (state === before.get(peer)) continue
      const fields = { peer, state, matchPosition, nextPosition: progress.nextPosition }
      log(`replication to ${peer}: ${state}`, 'raft.replication_state', fields)
    }
  }
}

function isReplication({ type }: PeerMessage): boolean {
  return type === 'append' || type === 'appendReply'
}
