/**
 * Persists transaction outcomes in the op topic, and replays them on a new leader. Progress is
 * saved as consumer offsets, as in RocketMQ. Invariant: a transaction has ended once its op message
 * has committed.
 */
import { decodeMessage, SystemTopic } from '@ringledger/protocol'
import { type StoreView, unitOf } from '../../common/context/store-view.ts'
import { waitUnlessAlone } from '../../common/messages/read-or-repair.ts'
import { forward, Replay } from '../../common/messages/replay.ts'
import type { Needs } from '../context.ts'
import { encodeChecked, OpProgress, readOp } from './op-messages.ts'
import { OutcomeTable } from './outcome-table.ts'

/** Its consumer offsets are the broker's progress in the system topics of transactions. */
export const GROUP = 'CID_RMQ_SYS_TRANS'
const READ_PER_DUTY = 512
/** Progress is saved after this time. */
const SAVE_MS = 1_000

/**
 * The physical offset of the oldest half message that is open according to the saved progress,
 * which every replica has; Infinity when there is none.
 */
export function openTransactionPosition({ queues, state }: StoreView): number {
  const halves = queues.find(SystemTopic.TRANS_HALF, 0)
  if (halves === undefined) return Number.POSITIVE_INFINITY
  const floor = Math.max(state.offset(SystemTopic.TRANS_HALF, GROUP, 0), halves.minOffset)
  if (floor >= halves.maxOffset) return Number.POSITIVE_INFINITY
  return unitOf(halves, floor)?.physicalOffset ?? 0
}

export function savedOffset({ queues, state }: StoreView, topic: string): number {
  const saved = state.offset(topic, GROUP, 0)
  return Math.min(Math.max(saved, queues.minOffset(topic, 0)), queues.maxOffset(topic, 0))
}

type OutcomeLogContext = Needs<
  'changes' | 'clock' | 'log' | 'offsets' | 'port' | 'settings' | 'store' | 'storeHost' | 'topics'
>

/** As a `Replay`, it reads the op messages of earlier leaders. */
export class OutcomeLog extends Replay {
  readonly table: OutcomeTable
  /** Half messages below came from earlier leaders. */
  readonly ownFrom: number
  readonly #context: OutcomeLogContext
  readonly #progress: OpProgress
  #saveAtMs = Number.POSITIVE_INFINITY

  constructor(context: OutcomeLogContext) {
    const { store } = context
    const from = savedOffset(store, SystemTopic.TRANS_OP_HALF)
    const end = store.queues.maxOffset(SystemTopic.TRANS_OP_HALF, 0)
    // Without an op message, an ended transaction would seem open.
    super(context, forward(SystemTopic.TRANS_OP_HALF, 0, from, end), waitUnlessAlone(context))
    this.#context = context
    this.ownFrom = store.queues.maxOffset(SystemTopic.TRANS_HALF, 0)
    this.table = new OutcomeTable(savedOffset(store, SystemTopic.TRANS_HALF))
    this.#progress = new OpProgress(from)
  }

  /** Monotonic time at which there is something to read, or progress to be saved. */
  get nextMs(): number {
    return this.isRead ? this.#saveAtMs : this.nextReadMs
  }

  /** Continues the replay; afterwards saves progress periodically. */
  duty(nowMs: number): boolean {
    if (!this.isRead) return this.readMore(READ_PER_DUTY, (at, bytes) => this.#take(at, bytes))
    if (nowMs < this.#saveAtMs) return false
    this.#save(nowMs)
    return true
  }

  /** The op messages that end these transactions have committed, the last one at `opOffset`. */
  onEnded(halfOffsets: readonly number[], opOffset: number): void {
    for (const offset of halfOffsets) this.table.end(offset)
    this.#note(opOffset, halfOffsets)
  }

  /** If the record is lost, the only effect is that a later leader counts fewer checks. */
  countChecks(halfOffsets: readonly number[]): void {
    for (const offset of halfOffsets) this.table.countCheck(offset)
    const { port, topics } = this.#context
    const slot = topics.slotOf(SystemTopic.TRANS_OP_HALF, 0)
    if (slot < 0) return
    port.append(
      slot,
      encodeChecked(this.#context, halfOffsets),
      (result) => {
        if (result.ok) this.#note(result.queueOffset, halfOffsets)
      },
      'record',
    )
  }

  /** Half messages below `offset` were deleted, and their open transactions with them. */
  beginAt(offset: number): void {
    if (offset <= this.table.floor) return
    const { table } = this
    const end = this.#context.store.queues.maxOffset(SystemTopic.TRANS_HALF, 0)
    const openBefore = table.countOpen(end)
    table.beginAt(offset)
    const count = openBefore - table.countOpen(end)
    this.#context.log(
      `rolled back ${count} open transactions: half messages below offset ${offset} were deleted`,
      'transaction.rolled_back',
      { count, queueOffset: offset },
    )
    this.saveLater()
  }

  /** Every replica keeps its log from the saved progress on. */
  saveLater(afterMs: number = SAVE_MS): void {
    this.#saveAtMs = Math.min(this.#saveAtMs, this.#context.clock.monotonicMs() + afterMs)
  }

  #note(opOffset: number, halfOffsets: readonly number[]): void {
    this.#progress.note(opOffset, halfOffsets)
    this.saveLater()
  }

  #take(opOffset: number, bytes: Buffer): void {
    const { body, propertiesText } = decodeMessage(bytes, 0)
    const { ended, checked } = readOp(body, propertiesText)
    // An offset without a half message is invalid, and would use memory.
    const known = ended.filter((offset) => offset < this.ownFrom)
    const asked = checked.filter((offset) => offset < this.ownFrom)
    for (const offset of known) this.table.end(offset)
    for (const offset of asked) this.table.countCheck(offset)
    this.#progress.note(opOffset, [...known, ...asked])
  }

  /**
   * The op topic's offset advances only as far as the half topic's saved offset allows, so a new
   * leader always finds the two consistent.
   */
  #save(nowMs: number): void {
    const { changes, offsets, store } = this.#context
    const { floor } = this.table
    const saved = store.state.offset(SystemTopic.TRANS_HALF, GROUP, 0)
    // Retention waits for it.
    if (saved !== floor) changes.urgeOffsets()
    offsets.update(SystemTopic.TRANS_HALF, GROUP, 0, floor, nowMs)
    const opOffset = this.#progress.nextFor(saved)
    offsets.update(SystemTopic.TRANS_OP_HALF, GROUP, 0, opOffset, nowMs)
    this.#saveAtMs = saved === floor ? Number.POSITIVE_INFINITY : nowMs + SAVE_MS
  }
}
