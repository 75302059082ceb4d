/**
 * Syncs that take long. A round of the I/O agent runs at once, so its results are withheld from the
 * core thread until its syncs would have ended, and commands that arrive meanwhile wait for the
 * next round. A round counts as one sync, because the tiny segments cause far more than real ones.
 * Term and vote take two, one for each copy.
 */
import type { FakeOperation } from '@ringledger/io'
import type { LogArena } from 'sharedarraybuffer-ringbuffer'

export class SlowSyncs {
  /** The time of one sync; 0 on a healthy disk. A change also affects the sync in progress. */
  syncSlots = 0
  #syncs = 0
  #withheld: { sinceSlot: number; syncs: number; durable: number } | undefined

  get isBusy(): boolean {
    return this.#withheld !== undefined
  }

  onOperation(operation: FakeOperation, path: string): void {
    if (this.syncSlots === 0 || !operation.includes('sync')) return
    this.#syncs = Math.max(this.#syncs, path.endsWith('hardstate') ? 2 : 1)
  }

  run(round: () => boolean, arena: LogArena, nowSlot: number): boolean {
    if (this.syncSlots === 0) return round()
    const before = arena.durable
    this.#syncs = 0
    const worked = round()
    const { durable } = arena
    // A direct write is durable without a sync call.
    const syncs = Math.max(this.#syncs, Number(durable !== before))
    if (syncs > 0) this.#withheld = { sinceSlot: nowSlot, syncs, durable }
    arena.durable = before
    return worked
  }

  /** Ends the round if it is due. Returns the slots that it still takes. */
  advance(arena: LogArena, nowSlot: number): number {
    if (this.#withheld === undefined) return 0
    const { sinceSlot, syncs, durable } = this.#withheld
    const leftSlots = sinceSlot + syncs * this.syncSlots - nowSlot
    if (leftSlots > 0) return leftSlots
    arena.durable = durable
    this.#withheld = undefined
    return 0
  }

  onProcessEnded(): void {
    this.#withheld = undefined
  }
}
