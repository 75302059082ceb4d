/**
 * Membership changes for the application, from any replica: each step is sent to the leader, over
 * the peer connections if necessary. Keeps this thread's view of the membership configuration.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { LedgerError } from '@ringledger/base'
import type { MembershipChange } from '@ringledger/consensus'
import type { ForeignMessage } from '../shared/foreign-message.ts'
import type { LedgerMember, LedgerMemberState, MemberOptions } from '../shared/ledger.ts'
import type { LedgerCommand, LedgerNote } from '../shared/ledger-notes.ts'
import {
  type MembershipGoal,
  type MembershipStep,
  type RaftGroupView,
  reachGoal,
} from '../shared/membership-steps.ts'
import { addressesOf, type LedgerSettings, memberAt, memberIdsOf } from '../shared/settings.ts'
import { AppendError, abortError } from './ledger-errors.ts'

interface ChangeRequest extends ForeignMessage {
  readonly type: 'memberChangeAsk'
  readonly id: number
  /** If absent, the request only queries the replicas' progress. */
  readonly change?: MembershipChange | { readonly kind: 'handOver' }
}

interface ChangeResponse extends ForeignMessage {
  readonly type: 'memberChangeAnswer'
  readonly id: number
  readonly refusal: string
  readonly view?: RaftGroupView
}

export interface KnownReplicas {
  /** The replica id for each number in shared memory. */
  readonly names: readonly string[]
  readonly view: RaftGroupView
}

export interface MembershipAdminDependencies {
  readonly settings: LedgerSettings
  leaderId(): string | undefined
  send(command: LedgerCommand): void
  transferLeadership(): Promise<void>
}

/** A later response counts as lost. The next step reveals the outcome. */
const RESPONSE_MS = 10_000
const PAUSE_MS = 250
const NOTHING = new Uint8Array(0)
const NO_RESPONSE = 'the leader does not respond'

export class MembershipAdmin {
  #known: KnownReplicas
  readonly #dependencies: MembershipAdminDependencies
  readonly #waiting = new Map<
    number,
    (response: Pick<ChangeResponse, 'refusal' | 'view'>) => void
  >()
  /** Cancels the requests to the current leader. */
  #leaderLost = Promise.withResolvers<undefined>()
  readonly #ended = new AbortController()
  #lastId = Date.now()

  constructor(dependencies: MembershipAdminDependencies) {
    this.#dependencies = dependencies
    const { members, joins } = dependencies.settings
    const configured = addressesOf(members).map((place) => {
      return { ...place, votes: true, connected: false, behindBytes: 0 }
    })
    const view = { leaderId: '', leads: false, changing: false }
    this.#known = {
      names: memberIdsOf(dependencies.settings),
      view: { ...view, members: joins === true ? [] : configured },
    }
  }

  get known(): KnownReplicas {
    return this.#known
  }

  /** `lacks` returns a replica's lag in bytes, if it is known here. */
  members(lacks: (id: string) => number | undefined): LedgerMemberState[] {
    return this.#known.view.members.map(({ id, address, votes, witness }) => {
      return {
        ...memberAt(id, address),
        votes,
        ...(witness && { witness }),
        behindBytes: lacks(id),
      }
    })
  }

  /** @throws LedgerError BAD_REQUEST, TIMEOUT; AppendError ABORTED, CLOSED */
  async reach(goal: MembershipGoal, { signal, onProgress }: MemberOptions): Promise<void> {
    const onStep = (step: MembershipStep): void => {
      this.#throwIfEnded(signal)
      if (step.kind !== 'copies') return
      const { id, connected, behindBytes } = step.member
      onProgress?.({ id, connected, behindBytes })
    }
    this.#throwIfEnded(signal)
    const signals = signal === undefined ? [this.#ended.signal] : [this.#ended.signal, signal]
    const over = AbortSignal.any(signals)
    const ended = Promise.withResolvers<never>()
    const end = (): void => {
      try {
        this.#throwIfEnded(signal)
      } catch (error) {
        ended.reject(error)
      }
    }
    over.addEventListener('abort', end, { once: true })
    const control = {
      view: async () => (await this.#request(undefined))?.view ?? this.#viewAfterLeaving(),
      change: async (change: MembershipChange) =>
        (await this.#request(change))?.refusal ?? NO_RESPONSE,
      transferLeadership: async () =>
        (await this.#request({ kind: 'handOver' }))?.refusal ?? NO_RESPONSE,
      pause: () => pause(PAUSE_MS),
    }
    try {
      await Promise.race([reachGoal(goal, control, onStep), ended.promise])
    } finally {
      over.removeEventListener('abort', end)
    }
  }

  close(): void {
    this.#ended.abort()
    for (const respond of this.#waiting.values()) respond({ refusal: NO_RESPONSE })
    this.#waiting.clear()
  }

  /** A removed replica has no leader to query, but has the last committed configuration. */
  #viewAfterLeaving(): RaftGroupView | undefined {
    const { view } = this.#known
    const ids = view.members.map(({ id }) => id)
    const hasLeft = ids.length > 0 && !ids.includes(this.#dependencies.settings.selfId)
    return hasLeft ? { ...view, leads: true } : undefined
  }

  /** The old leader may never respond. The next request reveals the outcome. */
  onRole(): void {
    this.#leaderLost.resolve(undefined)
    this.#leaderLost = Promise.withResolvers()
  }

  onNote(note: LedgerNote): void {
    if (note.kind === 'members') this.#known = { names: note.names, view: note.view }
    else if (note.kind === 'membersChanged') this.#waiting.get(note.id)?.({ refusal: note.refusal })
    else if (note.kind === 'groupView')
      this.#waiting.get(note.id)?.({ refusal: '', view: note.view })
  }

  onMessage(message: ForeignMessage): void {
    const { id, refusal, view, change } = message as Partial<ChangeResponse & ChangeRequest>
    if (!Number.isSafeInteger(id) || id === undefined) return
    if (message.type === 'memberChangeAsk') void this.#respond(message.from, id, change)
    else if (typeof refusal === 'string') {
      this.#waiting.get(id)?.({ refusal, ...(isView(view) ? { view } : {}) })
    }
  }

  async #respond(to: string, id: number, change: ChangeRequest['change']): Promise<void> {
    const { selfId } = this.#dependencies.settings
    const isLeader = this.#dependencies.leaderId() === selfId
    const isKnown = change === undefined || isChange(change)
    const here = isLeader && isKnown ? await this.#requestLocally(change) : undefined
    const refusal = isKnown ? `${selfId} is not the leader` : 'the membership request is malformed'
    const head = { type: 'memberChangeAnswer', from: selfId, to, term: 0, id } as const
    const message: ChangeResponse = { ...head, refusal, ...here }
    this.#dependencies.send({ kind: 'tell', message, bytes: NOTHING })
  }

  /** Undefined if there is no leader or it does not respond. */
  async #request(
    change: ChangeRequest['change'],
  ): Promise<Pick<ChangeResponse, 'refusal' | 'view'> | undefined> {
    const { settings, leaderId, send } = this.#dependencies
    const leader = leaderId()
    if (leader === undefined) return undefined
    if (leader === settings.selfId) return await this.#requestLocally(change)
    const pending = this.#responseTo((id) => {
      const head = { type: 'memberChangeAsk', from: settings.selfId, to: leader, term: 0 } as const
      const message: ChangeRequest = { ...head, id, ...(change === undefined ? {} : { change }) }
      send({ kind: 'tell', message, bytes: NOTHING })
    })
    return await Promise.race([pending, this.#leaderLost.promise])
  }

  async #requestLocally(
    change: ChangeRequest['change'],
  ): Promise<Pick<ChangeResponse, 'refusal' | 'view'> | undefined> {
    const { send, transferLeadership } = this.#dependencies
    if (change === undefined) return await this.#responseTo((id) => send({ kind: 'groupView', id }))
    if (change.kind !== 'handOver') {
      return await this.#responseTo((id) => send({ kind: 'changeMembers', id, change }))
    }
    return await transferLeadership().then(
      () => ({ refusal: '' }),
      (error: Error) => ({ refusal: error.message }),
    )
  }

  async #responseTo(
    ask: (id: number) => void,
  ): Promise<Pick<ChangeResponse, 'refusal' | 'view'> | undefined> {
    const id = ++this.#lastId
    const pending = Promise.withResolvers<Pick<ChangeResponse, 'refusal' | 'view'> | undefined>()
    const giveUp = setTimeout(() => pending.resolve(undefined), RESPONSE_MS)
    this.#waiting.set(id, pending.resolve)
    ask(id)
    return await pending.promise.finally(() => {
      clearTimeout(giveUp)
      this.#waiting.delete(id)
    })
  }

  #throwIfEnded(signal: AbortSignal | undefined): void {
    if (this.#ended.signal.aborted) throw new AppendError('CLOSED', 'the ledger was closed', false)
    if (signal?.aborted) {
      const text = 'the membership change was aborted by its signal: call it again to resume'
      throw abortError(text, signal)
    }
  }
}

/** @throws LedgerError BAD_REQUEST */
export function placeOf(member: LedgerMember): { id: string; address: string; witness?: true } {
  const { id, host, port, witness = false } = member ?? {}
  const isPlace =
    /^[A-Za-z0-9_]{1,64}$/.test(id) &&
    typeof host === 'string' &&
    host !== '' &&
    Number.isInteger(port) &&
    port >= 1 &&
    port <= 65_535 &&
    typeof witness === 'boolean'
  if (isPlace) return { id, address: `${host}:${port}`, ...(witness && { witness }) }
  const text = "a replica must be like { id: 'n3', host: '10.0.0.4', port: 40911 }"
  throw new LedgerError('BAD_REQUEST', text)
}

function isChange(value: unknown): value is MembershipChange | { readonly kind: 'handOver' } {
  if (typeof value !== 'object' || value === null) return false
  const { kind, id, address, witness = true } = value as Record<string, unknown>
  if (kind === 'handOver') return true
  if (typeof id !== 'string' || witness !== true) return false
  return kind === 'remove' || kind === 'promote' || (kind === 'add' && typeof address === 'string')
}

function isView(value: unknown): value is RaftGroupView {
  if (typeof value !== 'object' || value === null) return false
  const { leaderId, leads, members } = value as Record<string, unknown>
  if (typeof leaderId !== 'string' || typeof leads !== 'boolean') return false
  return Array.isArray(members) && members.every((one) => typeof one?.id === 'string')
}
