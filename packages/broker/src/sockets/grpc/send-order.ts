/**
 * Keeps a connection's concurrent sends of one key in order, although some take the fast path and
 * some the broker thread. A translated send names the open call that it must follow, and the module
 * accepts it only if it has accepted that one (`hot-path/assembly/key-queue.ts`).
 */

/** Keys that share a bucket are ordered as one. */
const BUCKETS = 1_024
const MAX_UNTRANSLATED = 1_024
/** No call has these ids. The module declines a send that follows the second. */
export const NO_CALL = 0
export const DECLINED_CALL = -1

export class SendOrder {
  readonly #isOpen: (callId: number) => boolean
  /** The id of each bucket's last send. Most connections never need it. */
  #lastCalls: Int32Array | undefined
  /** The sends that were not translated, and so may have any key. The oldest comes first. */
  readonly #untranslated: number[] = []

  constructor(isOpen: (callId: number) => boolean) {
    this.#isOpen = isOpen
  }

  /** Returns the call that this one must follow. */
  add(callId: number, keyHash: number): number {
    this.#lastCalls ??= new Int32Array(BUCKETS)
    const bucket = keyHash & (BUCKETS - 1)
    const previous = this.#lastCalls[bucket] as number
    this.#lastCalls[bucket] = callId
    this.#dropEnded()
    if (this.#untranslated.length > 0) return DECLINED_CALL
    return this.#isOpen(previous) ? previous : NO_CALL
  }

  addUntranslated(callId: number): void {
    this.#dropEnded()
    // A call that stays open must not keep the ids of all later ones.
    if (this.#untranslated.length === MAX_UNTRANSLATED) this.#untranslated.shift()
    this.#untranslated.push(callId)
  }

  #dropEnded(): void {
    const calls = this.#untranslated
    while (calls.length > 0 && !this.#isOpen(calls[0] as number)) calls.shift()
  }
}
