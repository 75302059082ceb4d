/**
 * The slots that the broker thread serves without decoding and admitting their requests. A slot's
 * first request takes the ordinary path, and its handler then grants it. Invariants: a slot serves
 * only its connection, and only requests with a verified signature of its user; a change of users,
 * ACLs, topics, consumer groups or the leader revokes it; slots are bounded.
 */
import { assert } from '@ringledger/base'
import type { StateRecord } from '@ringledger/store/state'
import type { CallFields } from '../../shared/grpc/call-header.ts'
import type { BrokerService } from '../common/context/broker-service.ts'
import type { Needs } from '../common/context/context.ts'
import type { BrokerRequest, SlotHandler } from '../common/context/request.ts'
import type { Access } from './create-access.ts'

type SlotContext = Needs<'clock' | 'connections' | 'port' | 'role'> & { access: Access | undefined }

const MAX_SLOTS = 32_768
const MAX_SLOTS_PER_CONNECTION = 4_096
/** A slot ends when it was not used between two sweeps. */
const SWEEP_MS = 60_000
const MAX_SIGNER_ID = 2 ** 31 - 1
const REVOKING: ReadonlySet<StateRecord['kind']> = new Set([
  'topic',
  'deleteTopic',
  'group',
  'deleteGroup',
])

/** Who has signed a request: the headers of a gRPC call, or the id of a `ConnectionSigner`. */
export type Proof = CallFields | number

export interface Slot {
  readonly connection: ConnectionSlots
  readonly number: number
  readonly code: number
  readonly serve: SlotHandler
  readonly username: string | undefined
  isUsed: boolean
}

interface ConnectionSlots {
  readonly id: number
  readonly slots: Map<number, Slot>
  /** Of the last request that the access gate has admitted. */
  username: string | undefined
  proof: Proof | undefined
}

export class SlotGrants implements BrokerService {
  readonly runsOn = 'leader'
  nextMs: number = Number.POSITIVE_INFINITY
  size = 0
  readonly #context: SlotContext
  readonly #byConnection = new Map<number, ConnectionSlots>()
  #lastSignerId = 0
  /** The acknowledgements of a batch follow each other. Whatever ends a slot clears this. */
  #lastFound: Slot | undefined

  constructor(context: SlotContext) {
    this.#context = context
    if (context.access !== undefined) context.access.grants.onWithdrawn = () => this.#revokeAll()
  }

  /** Undefined: the request must take the ordinary path. */
  find(connectionId: number, number: number, proof: Proof): Slot | undefined {
    let slot = this.#lastFound
    if (slot === undefined || slot.number !== number || slot.connection.id !== connectionId) {
      slot = this.#lastFound = this.#byConnection.get(connectionId)?.slots.get(number)
    }
    if (slot === undefined) return undefined
    const { connection } = slot
    const isSigned = proof === connection.proof && slot.username === connection.username
    if (!isSigned && this.#context.access !== undefined) return undefined
    slot.isUsed = true
    return slot
  }

  /** For an admitted request with a slot. Returns the function with which its handler grants it. */
  onAdmitted(request: BrokerRequest, number: number, proof: Proof): BrokerRequest['grantSlot'] {
    const { access, connections, port, role } = this.#context
    const { code, caller, ticket } = request
    const { connectionId } = ticket
    if (!role.serving || !connections.has(connectionId)) return undefined
    const connection = this.#obtain(connectionId)
    const username = caller?.username
    if (typeof proof !== 'number') connection.proof = proof
    else if (access !== undefined) {
      const secretKey = username && access.gate.secretOf(username)
      if (!username || !secretKey) return undefined
      if (username !== connection.username) {
        connection.proof = this.#lastSignerId = (this.#lastSignerId % MAX_SIGNER_ID) + 1
        port.setSigner({ connectionId, id: this.#lastSignerId, username, secretKey })
      }
    }
    connection.username = username
    return (serve) => {
      // A handler may have waited, and a revocation meanwhile applies to its request too.
      if (this.#byConnection.get(connectionId) !== connection) return
      this.#add({ connection, number, code, serve, username, isUsed: true })
    }
  }

  duty(nowMs: number): boolean {
    if (nowMs < this.nextMs) return false
    this.#lastFound = undefined
    for (const { slots } of this.#byConnection.values()) {
      for (const [number, slot] of slots) {
        if (slot.isUsed) slot.isUsed = false
        else if (slots.delete(number)) this.size -= 1
      }
    }
    this.nextMs = this.size > 0 ? nowMs + SWEEP_MS : Number.POSITIVE_INFINITY
    return false
  }

  onRecord({ kind }: StateRecord): void {
    if (REVOKING.has(kind)) this.#revokeAll()
  }

  onReplaced(): void {
    this.#revokeAll()
  }

  stop(): void {
    this.#revokeAll()
  }

  onClosed(connectionId: number): void {
    this.size -= this.#byConnection.get(connectionId)?.slots.size ?? 0
    this.#byConnection.delete(connectionId)
    this.#lastFound = undefined
  }

  checkInvariants(): void {
    let count = 0
    for (const [connectionId, { slots }] of this.#byConnection) {
      assert(this.#context.connections.has(connectionId), 'slots end with their connection')
      assert(slots.size <= MAX_SLOTS_PER_CONNECTION, 'the slots of a connection are bounded')
      count += slots.size
    }
    assert(count === this.size && count <= MAX_SLOTS, 'slots are counted and bounded')
  }

  #obtain(connectionId: number): ConnectionSlots {
    const known = this.#byConnection.get(connectionId)
    if (known !== undefined) return known
    const connection = { id: connectionId, slots: new Map(), username: undefined, proof: undefined }
    this.#byConnection.set(connectionId, connection)
    return connection
  }

  #add(slot: Slot): void {
    const { number } = slot
    const { slots } = slot.connection
    this.#lastFound = undefined
    if (!slots.has(number)) {
      if (this.size >= MAX_SLOTS || slots.size >= MAX_SLOTS_PER_CONNECTION) return
      this.size += 1
    }
    slots.set(number, slot)
    this.nextMs = Math.min(this.nextMs, this.#context.clock.monotonicMs() + SWEEP_MS)
  }

  #revokeAll(): void {
    this.#byConnection.clear()
    this.#lastFound = undefined
    this.size = 0
  }
}
