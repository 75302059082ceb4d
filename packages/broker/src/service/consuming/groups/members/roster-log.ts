/**
 * Keeps the followers' rosters equal to the leader's consumers, through the log. The leader writes
 * a consumer group's row when it changes, and all rows when its term begins or a peer connects.
 * Invariants: one record is in flight at a time; records and their rate are bounded in bytes; a
 * row that does not fit is deleted, never shortened.
 */
import type { RaftGroupView } from '@ringledger/engine/internal'
import { isAlone } from '@ringledger/settings'
import type { RosterClient, RosterRow, StateRecord } from '@ringledger/store/state'
import { maxEntryBytesOf } from '../../../../settings/ledger-settings.ts'
import { announcesItself } from '../../../../shared/client-workarounds.ts'
import type { RoleName } from '../../../../shared/core-port-api.ts'
import type { BrokerService } from '../../../common/context/broker-service.ts'
import type { Member } from '../../../common/port/connections.ts'
import type { Needs } from '../../context.ts'
import { type Expiry, filtersIn, type Roster } from './roster.ts'

export const MAX_ROSTER_RECORD_BYTES: number = 256 * 1024
/** More than the headers of an entry and of a message, and the other fields of the record. */
const OVERHEAD_BYTES = 2_048
const GROUPS_PER_DUTY = 200
/** Changes within this time share a record. */
const PAUSE_MS = 50
const BYTES_PER_MS = 1_024
/** Also after a failure. */
const MAX_PAUSE_MS = 1_000
/** Each pass visits all consumer groups. */
const EXPIRY_PAUSE_MS = 1_000

type Context = Needs<'changes' | 'consumers' | 'rebalanceNotifier' | 'role' | 'settings'>

export class RosterLog implements BrokerService {
  readonly runsOn = 'every node'
  readonly #context: Context
  readonly #roster: Roster
  /** While all rows are being written. */
  #unwritten: Iterator<string> | undefined
  /** Infinity while a record is in flight. */
  #writeAtMs = 0
  #expiries: Iterator<Expiry> | undefined
  #expireAtMs = 0
  #peerConnects = 0

  constructor(context: Context) {
    this.#context = context
    this.#roster = context.consumers.roster
  }

  get nextMs(): number {
    return Math.min(this.#nextWriteMs, this.#nextExpiryMs)
  }

  get #nextWriteMs(): number {
    const hasRows = this.#unwritten !== undefined || this.#roster.changed.size > 0
    return hasRows ? this.#writeAtMs : Number.POSITIVE_INFINITY
  }

  get #nextExpiryMs(): number {
    return this.#expiries === undefined ? Math.max(this.#roster.dueMs, this.#expireAtMs) : 0
  }

  start(): void {
    this.#unwritten = this.#allGroups()
  }

  stop(): void {
    this.#unwritten = undefined
    this.#roster.changed.clear()
  }

  onMembers(_question: number, _rejection: string, { peerConnects }: RaftGroupView): void {
    if (peerConnects === undefined || peerConnects === this.#peerConnects) return
    this.#peerConnects = peerConnects
    if (this.#context.role.serving) this.start()
  }

  onRole(_role: RoleName, term: number, leaderId: string): void {
    this.#roster.onRole(term, leaderId)
  }

  onRecord(record: StateRecord): void {
    if (record.kind !== 'offsets' || record.roster === undefined) return
    if (!this.#context.role.serving) this.#roster.take(record.roster)
  }

  /** A snapshot has no roster, and the leader does not repeat the rows that it has written. */
  onReplaced(hasGap: boolean): void {
    if (hasGap) this.#roster.clear()
  }

  onEndLongPolls(connectionId: number): void {
    this.#roster.onDrain(connectionId)
  }

  duty(nowMs: number): boolean {
    if (nowMs >= this.#nextExpiryMs) this.#expire(nowMs)
    if (nowMs >= this.#nextWriteMs) this.#write(nowMs)
    return false
  }

  #expire(nowMs: number): void {
    const { rebalanceNotifier, role } = this.#context
    this.#expiries ??= this.#roster.expire()
    for (let count = 0; count < GROUPS_PER_DUTY; count++) {
      const { done, value } = this.#expiries.next()
      if (done) {
        this.#expiries = undefined
        this.#expireAtMs = nowMs + EXPIRY_PAUSE_MS
        return
      }
      const { group, unlisted, removed } = value
      if (!role.serving || unlisted.length + removed.length === 0) continue
      const connected = this.#connectedIds(group)
      if (unlisted.some((id) => !connected.has(id))) rebalanceNotifier.onMembersChanged(group)
      // A follower that catches up later would take the last row for a fresh one.
      if (removed.some((id) => !connected.has(id))) this.#roster.onChange(group)
    }
  }

  #write(nowMs: number): void {
    const { changes, role, settings } = this.#context
    if (isAlone(settings)) {
      this.stop()
      return
    }
    this.#markUnwritten()
    const { rows, sizeBytes } = this.#takeRows()
    if (rows.length === 0) return
    const { scope, term } = role
    const onDone = (failure: unknown): void => {
      const pauseMs = failure ? MAX_PAUSE_MS : Math.max(PAUSE_MS, sizeBytes / BYTES_PER_MS)
      this.#writeAtMs = scope.isOver ? 0 : nowMs + Math.min(pauseMs, MAX_PAUSE_MS)
      if (failure) for (const [group] of rows) this.#roster.onChange(group)
    }
    this.#writeAtMs = Number.POSITIVE_INFINITY
    const failure = changes.propose(
      { kind: 'offsets', entries: [], roster: { term, rows } },
      onDone,
    )
    if (failure !== undefined) onDone(failure)
  }

  *#allGroups(): Generator<string> {
    const { consumers } = this.#context
    for (const { name } of consumers.allRegistered()) yield name
    for (const name of this.#roster.groups()) if (!consumers.registered(name)) yield name
  }

  #markUnwritten(): void {
    const { changed } = this.#roster
    for (let count = changed.size; this.#unwritten && count < GROUPS_PER_DUTY; count++) {
      const { done, value: group } = this.#unwritten.next()
      if (done) this.#unwritten = undefined
      else if (this.#remotingMembers(group).some(Boolean) || this.#roster.listingOf(group)) {
        changed.add(group)
      }
    }
  }

  #takeRows(): { rows: RosterRow[]; sizeBytes: number } {
    const { changed } = this.#roster
    const entryBytes = maxEntryBytesOf(this.#context.settings)
    const maxBytes = Math.min(MAX_ROSTER_RECORD_BYTES, entryBytes) - OVERHEAD_BYTES
    const rows: RosterRow[] = []
    let sizeBytes = 0
    for (const group of changed) {
      const row = this.#rowOf(group)
      const rowBytes = Buffer.byteLength(JSON.stringify(row)) + 1
      if (rows.length > 0 && sizeBytes + rowBytes > maxBytes) break
      changed.delete(group)
      // A row that does not fit counts too, so that building it again and again takes little time.
      sizeBytes += rowBytes
      rows.push(rowBytes > maxBytes ? deletionOf(group) : row)
      if (rows.length === GROUPS_PER_DUTY) break
    }
    return { rows, sizeBytes }
  }

  #rowOf(group: string): RosterRow {
    const registered = this.#context.consumers.registered(group)
    const head = registered?.subscriptions.size
      ? { messageModel: registered.messageModel, filters: filtersIn(registered) }
      : (this.#roster.listingOf(group) ?? { messageModel: '', filters: [] })
    const clients = this.#clientsOf(group)
    return clients.length === 0
      ? deletionOf(group)
      : [
          group,
          head.messageModel,
          clients,
          [...head.filters],
          this.#context.consumers.of(group).reachesReplicas,
          this.#allAnnounceThemselves(group, clients),
        ]
  }

  #allAnnounceThemselves(group: string, clients: readonly RosterClient[]): boolean {
    return (
      this.#remotingMembers(group).every(announcesItself) &&
      clients.every(
        ([id, silentMs]) => silentMs === undefined || this.#roster.announcesItself(group, id),
      )
    )
  }

  #clientsOf(group: string): RosterClient[] {
    const connected = this.#connectedIds(group)
    const silent = this.#roster.silentClientsOf(group).filter(([id]) => !connected.has(id))
    return [...Array.from(connected, (id): RosterClient => [id]), ...silent]
  }

  #connectedIds(group: string): Set<string> {
    return new Set(this.#remotingMembers(group).map(({ clientId }) => clientId))
  }

  /** A gRPC consumer needs no roster: its calls carry its subscription, and it does not rebalance. */
  *#remotingMembers(group: string): Generator<Member> {
    for (const member of this.#context.consumers.registered(group)?.members.values() ?? []) {
      if (member.grpcId === '') yield member
    }
  }
}

function deletionOf(group: string): RosterRow {
  return [group, '', [], []]
}
