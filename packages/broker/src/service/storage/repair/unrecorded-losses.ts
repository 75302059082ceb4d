/**
 * Records the gaps and counts of given-up entries, which only a serving leader can do. Invariant:
 * no other replica knows such a loss, so this one asks for leadership until it has recorded it.
 */
import { LedgerError } from '@ringledger/base'
import { followerBrokerId } from '@ringledger/settings'
import { RequestError } from '../../common/context/request.ts'
import type { Steps } from '../../common/context/sliced-requests.ts'
import type { Needs } from '../context.ts'
import {
  countEntryLoss,
  type EntryLoss,
  type LossContext,
  needsRecord,
  recordGaps,
} from './entry-loss.ts'

const RECORD_RETRY_MS = 5_000
/** Each attempt can pause the sends of the broker group. */
const TRANSFER_RETRY_MS = 30_000

export type UnrecordedContext = LossContext & Needs<'log' | 'port' | 'settings'>

export class UnrecordedLosses {
  readonly #context: UnrecordedContext
  readonly #losses: EntryLoss[] = []
  #recordAtMs = 0
  #transferAtMs = 0

  constructor(context: UnrecordedContext) {
    this.#context = context
  }

  get isEmpty(): boolean {
    return this.#losses.length === 0
  }

  /** When `record` has something to do. */
  get nextMs(): number {
    if (this.#mayRecord) return this.#recordAtMs
    return this.#shouldLead ? this.#transferAtMs : Number.POSITIVE_INFINITY
  }

  add(loss: EntryLoss): void {
    this.#losses.push(loss)
  }

  *record(): Steps {
    const context = this.#context
    if (this.#shouldLead && context.clock.monotonicMs() >= this.#transferAtMs) this.#askToLead()
    try {
      while (this.#mayRecord) {
        yield* recordGaps(context, this.#losses[0] as EntryLoss)
        if (this.#mayRecord) countEntryLoss(context, this.#losses.shift() as EntryLoss)
      }
    } catch (error) {
      if (!(error instanceof RequestError || error instanceof LedgerError)) throw error
      this.#recordAtMs = context.clock.monotonicMs() + RECORD_RETRY_MS
    }
  }

  get #mayRecord(): boolean {
    return !this.isEmpty && this.#context.role.serving
  }

  /** A replica that cannot serve, or would hand leadership back at once, waits. */
  get #shouldLead(): boolean {
    if (this.isEmpty) return false
    const { role, settings, store } = this.#context
    if (role.role !== 'follower' || role.leaderId === '' || role.isDraining) return false
    if (store.lacksState) return false
    if (role.degraded?.some(({ id }) => id === settings.dLegerSelfId)) return false
    return this.#losses.some((loss) => needsRecord(this.#context, loss))
  }

  #askToLead(): void {
    const { clock, log, port, settings } = this.#context
    this.#transferAtMs = clock.monotonicMs() + TRANSFER_RETRY_MS
    log('this replica asks for leadership, to record the loss of an entry that it has given up')
    port.transfer(followerBrokerId(settings.dLegerSelfId))
  }
}
