/**
 * Counts the responses that one client has not read against the memory budget, and watches whether
 * it reads at all. Invariant: a client is reported as stalled only if it has read nothing for
 * `STALLED_SECONDS`, and another client waits for memory.
 */
import { GUARANTEED_BYTES, type MemoryBudget, Share } from './memory-budget.ts'

export const STALLED_SECONDS = 20
const SECOND_MS = 1_000

export interface UnreadOwner {
  /** Changes when the client reads. NaN while the server keeps the client from doing so. */
  progressMark(): number
  onProgress(): void
  onStalled(): void
}

export class UnreadResponses {
  sizeBytes = 0
  readonly #budget: MemoryBudget
  readonly #connectionId: number
  readonly #owner: UnreadOwner
  /** Seconds are counted, not measured, so that a stall of this thread is not the client's. */
  #timer: NodeJS.Timeout | undefined
  #checks = 0
  #stalledSeconds = 0
  #progressMark = Number.NaN
  #shortageMark = 0

  constructor(budget: MemoryBudget, connectionId: number, owner: UnreadOwner) {
    this.#budget = budget
    this.#connectionId = connectionId
    this.#owner = owner
  }

  add(changeBytes: number): void {
    this.sizeBytes += changeBytes
    this.#budget.add(Share.RESPONSES, this.#connectionId, changeBytes)
    if (this.sizeBytes > 0) {
      this.#timer ??= setTimeout(this.#check, SECOND_MS).unref()
      return
    }
    this.#checks = 0
    this.#progressMark = Number.NaN
    this.#budget.setUnreadSeconds(this.#connectionId, 0)
  }

  readonly #check = (): void => {
    this.#timer = undefined
    if (this.sizeBytes === 0) return
    this.#timer = setTimeout(this.#check, SECOND_MS).unref()
    this.#budget.setUnreadSeconds(this.#connectionId, this.#checks++)
    const progressMark = this.#owner.progressMark()
    const shortageMark = this.#budget.shortageMark(Share.RESPONSES)
    const isNeeded = shortageMark !== this.#shortageMark && this.sizeBytes > GUARANTEED_BYTES
    this.#stalledSeconds = progressMark === this.#progressMark ? this.#stalledSeconds + 1 : 0
    this.#progressMark = progressMark
    this.#shortageMark = shortageMark
    if (this.#stalledSeconds === 0) this.#owner.onProgress()
    else if (isNeeded && this.#stalledSeconds >= STALLED_SECONDS) this.#owner.onStalled()
  }
}
