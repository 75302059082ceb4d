/**
 * Fetches another replica's snapshot over the peer connections, one requested chunk at a time.
 * Invariants: a snapshot is returned completely or not at all; all its chunks come from one call of
 * the `snapshot` callback; one snapshot is held in memory per requesting replica.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { LedgerError } from '@ringledger/base'
import { MAX_SNAPSHOT_BYTES } from '@ringledger/io/internal'
import type { ForeignMessage } from '../shared/foreign-message.ts'
import { wrongBody } from './arguments.ts'
import { AppendError, abortError } from './ledger-errors.ts'

interface PartRequest extends ForeignMessage {
  readonly type: 'memberSnapshotAsk'
  readonly id: number
  readonly offset: number
}

interface Part extends ForeignMessage {
  readonly type: 'memberSnapshotPart'
  readonly id: number
  readonly offset: number
  readonly totalBytes: number
  /** Why there is no snapshot; empty if there is one. */
  readonly refusal: string
  /** The snapshot of this fetch is no longer held. 0.1.0+3057885 ignores this field. */
  readonly isGone?: boolean
}

export interface SnapshotExchangeDependencies {
  readonly selfId: string
  /** The program's newest snapshot. */
  readonly snapshot: (() => Uint8Array | Promise<Uint8Array>) | undefined
  leaderId(): string | undefined
  /** Sends a message to a replica. It may be lost. */
  tell(message: ForeignMessage, bytes: Uint8Array): void
}

interface Arrived {
  readonly part: Part
  readonly bytes: Uint8Array
}

const PART_BYTES: number = 256 * 1024
/** A part that takes longer counts as lost. The timeout doubles, because `snapshot` may be slow. */
const FIRST_TIMEOUT_MS = 1_000
const MAX_TIMEOUT_MS = 64_000
const RETRY_MS = 100
const GONE = 'the snapshot is no longer held, after a restart or a later fetch: fetch it again'
const NOTHING = new Uint8Array(0)

export class SnapshotExchange {
  readonly #dependencies: SnapshotExchangeDependencies
  readonly #waiting = new Map<number, (arrived: Arrived) => void>()
  readonly #served = new Map<string, { readonly id: number; readonly bytes: Promise<Uint8Array> }>()
  /** Replicas with a fetch in progress. A second fetch would displace the snapshot of the first. */
  readonly #sources = new Set<string>()
  readonly #ended = new AbortController()
  #lastId = Date.now()

  constructor(dependencies: SnapshotExchangeDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Fetches from the leader, or from the replica `from`.
   * @throws AppendError; LedgerError BAD_REQUEST
   */
  async fetch(from: string | undefined, signal: AbortSignal | undefined): Promise<Uint8Array> {
    const timeoutsMs = new Map<string, number>()
    for (;;) {
      const member = from ?? this.#dependencies.leaderId()
      if (member === this.#dependencies.selfId) {
        throw new LedgerError(
          'BAD_REQUEST',
          'this replica is the leader: specify another one with `from`',
        )
      }
      if (member !== undefined && !this.#sources.has(member)) {
        this.#sources.add(member)
        const timeoutMs = timeoutsMs.get(member) ?? FIRST_TIMEOUT_MS
        timeoutsMs.set(member, Math.min(2 * timeoutMs, MAX_TIMEOUT_MS))
        const fetching = this.#fetchFrom(member, timeoutMs, signal)
        const found = await fetching.finally(() => this.#sources.delete(member))
        if (found !== undefined) return found
      }
      this.#throwIfEnded(signal)
      await pause(RETRY_MS)
    }
  }

  close(): void {
    this.#ended.abort()
    this.#served.clear()
  }

  onMessage(message: ForeignMessage, bytes: Uint8Array): void {
    const { id, offset } = message as Partial<Part>
    if (!isCount(id) || !isCount(offset)) return
    if (message.type === 'memberSnapshotAsk') void this.#respond(message as PartRequest)
    else this.#waiting.get(id as number)?.({ part: message as Part, bytes })
  }

  /** Undefined if the replica does not respond. */
  async #fetchFrom(
    member: string,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<Uint8Array | undefined> {
    const id = ++this.#lastId
    let whole: Buffer | undefined
    for (let offset = 0; whole === undefined || offset < whole.length; ) {
      this.#throwIfEnded(signal)
      const arrived = await this.#request(member, id, offset, timeoutMs, signal)
      if (arrived === undefined || arrived.part.isGone === true) return undefined
      const { part, bytes } = arrived
      if (part.refusal !== '') throw new LedgerError('BAD_REQUEST', `${member}: ${part.refusal}`)
      whole ??= Buffer.allocUnsafeSlow(part.totalBytes)
      // The replica has started over with another snapshot.
      if (part.totalBytes !== whole.length || offset + bytes.length > whole.length) return undefined
      if (bytes.length === 0 && whole.length > 0) return undefined
      whole.set(bytes, offset)
      offset += bytes.length
    }
    return whole
  }

  /** The part at `offset`; undefined when none has come in time. */
  async #request(
    to: string,
    id: number,
    offset: number,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<Arrived | undefined> {
    const { selfId, tell } = this.#dependencies
    const signals = [this.#ended.signal, AbortSignal.timeout(timeoutMs)]
    const over = AbortSignal.any(signal === undefined ? signals : [...signals, signal])
    const arrived = new Promise<Arrived | undefined>((resolve) => {
      over.addEventListener('abort', () => resolve(undefined), { once: true })
      this.#waiting.set(id, (one) => {
        const { part } = one
        const isRight = isCount(part.totalBytes) && part.totalBytes <= MAX_SNAPSHOT_BYTES
        if (isRight && part.offset === offset && typeof part.refusal === 'string') resolve(one)
      })
    })
    const ask: PartRequest = { type: 'memberSnapshotAsk', from: selfId, to, term: 0, id, offset }
    tell(ask, NOTHING)
    return await arrived.finally(() => {
      this.#waiting.delete(id)
      // `any` holds its sources weakly, so this use keeps the timeout from being collected.
      signals.length = 0
    })
  }

  async #respond({ from, id, offset }: PartRequest): Promise<void> {
    const { selfId, snapshot, tell } = this.#dependencies
    const head = {
      type: 'memberSnapshotPart',
      from: selfId,
      to: from,
      term: 0,
      id,
      offset,
    } as const
    let given = this.#served.get(from)
    if (offset > 0 && given?.id !== id) {
      // A new call of `snapshot` would not match the parts that the asker already has.
      tell({ ...head, totalBytes: 0, refusal: GONE, isGone: true } as Part, NOTHING)
      return
    }
    try {
      if (snapshot === undefined) throw new Error('it was opened without the option `snapshot`')
      if (given?.id !== id) {
        given = { id, bytes: (async () => await snapshot())() }
        this.#served.set(from, given)
      }
      const bytes = await given.bytes
      const wrong = wrongBody(bytes, 'the snapshot')
      if (wrong !== undefined) throw wrong
      // A copy of its own: a part of a larger memory would take all of that to the other thread.
      const part = Uint8Array.prototype.slice.call(bytes, offset, offset + PART_BYTES)
      tell({ ...head, totalBytes: bytes.length, refusal: '' } as Part, part)
      const isLast = offset + part.length >= bytes.length
      if (isLast && this.#served.get(from) === given) this.#served.delete(from)
    } catch (error) {
      if (this.#served.get(from) === given) this.#served.delete(from)
      tell({ ...head, totalBytes: 0, refusal: (error as Error).message } as Part, NOTHING)
    }
  }

  #throwIfEnded(signal: AbortSignal | undefined): void {
    if (this.#ended.signal.aborted) throw new AppendError('CLOSED', 'the ledger was closed', false)
    if (signal?.aborted) throw abortError('the fetch was aborted by its signal', signal)
  }
}

function isCount(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0
}
