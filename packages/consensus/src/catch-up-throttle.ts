/**
 * Throttles the leader's file reads for peers that are too far behind to be served from memory.
 * These reads share disks, CPUs and links with the majority that clients wait for. Such a peer
 * therefore gets a multiple of the current write throughput: the more it slows clients down, the
 * less it gets, and it always catches up eventually. Time is counted in ticks, so that this works
 * the same in the simulator.
 */

/** Multiple of what clients write. It must be above one, or no peer would ever catch up. */
const TIMES_WRITTEN = 1.5
/** The minimum, however little clients write: 16 MiB/s with ticks of 25 ms. */
const LEAST_BYTES_PER_TICK = 400 * 1024
/** Below this write throughput (64 KiB/s), catch-up is not throttled. */
const IDLE_BYTES_PER_TICK = 1600
/** The number of ticks over which the written bytes are averaged. */
const AVERAGED_TICKS = 20

export class CatchUpThrottle {
  #endPosition: number
  #writtenPerTick = 0
  /** The remaining read budget of this tick. Negative if the last batch exceeded it. */
  #leftBytes = 0

  constructor(endPosition: number) {
    this.#endPosition = endPosition
  }

  /** Whether another batch may be read. */
  get open(): boolean {
    return this.#idle || this.#leftBytes > 0
  }

  get #idle(): boolean {
    return this.#writtenPerTick < IDLE_BYTES_PER_TICK
  }

  /** A tick has passed, and the log now ends at `endPosition`. */
  tick(endPosition: number): void {
    const written = Math.max(0, endPosition - this.#endPosition)
    this.#endPosition = endPosition
    this.#writtenPerTick += (written - this.#writtenPerTick) / AVERAGED_TICKS
    const share = Math.max(LEAST_BYTES_PER_TICK, TIMES_WRITTEN * this.#writtenPerTick)
    this.#leftBytes = Math.min(share, this.#leftBytes + share)
  }

  /** A batch was read. */
  take(sizeBytes: number): void {
    // Reads during an idle period are not deducted later, when clients write again.
    if (!this.#idle) this.#leftBytes -= sizeBytes
  }
}
