/**
 * The capacity of links and hosts. A direction transmits one frame at a time, and the directions
 * that are busy share the bandwidth of their hosts equally. Invariant: without limits, nothing here
 * affects a run.
 */
import { type Frame, payloadStartOf } from './frames.ts'
import { SLOT_MS } from './scheduler.ts'

const UNLIMITED = Number.POSITIVE_INFINITY

export interface Ends {
  readonly from: number
  readonly to: number
}

export class Bandwidth {
  /**
   * The bytes that one byte of the log takes on a limited link. With 4096, an entry of 1 KiB
   * travels like one of 4 MiB, and costs no more CPU time than before.
   */
  payloadScale = 1
  /** In bytes per second. A host has its rate for sending, and again for receiving. */
  readonly #hostRates: Float64Array
  readonly #linkRates: Float64Array

  constructor(nodes: number) {
    this.#hostRates = new Float64Array(nodes)
    this.#linkRates = new Float64Array(nodes ** 2)
    this.clear()
  }

  limitHost(node: number, bytesPerSecond: number): void {
    this.#hostRates[node] = bytesPerSecond
  }

  limitLink(from: number, to: number, bytesPerSecond: number): void {
    this.#linkRates[from * this.#hostRates.length + to] = bytesPerSecond
  }

  clear(): void {
    this.#hostRates.fill(UNLIMITED)
    this.#linkRates.fill(UNLIMITED)
  }

  isLimited(ends: Ends): boolean {
    return this.#rate(ends, 1, 1) < UNLIMITED
  }

  /** What one of the `busy` directions transmits in a slot. */
  slotBytes(ends: Ends, busy: readonly Ends[]): number {
    let [outgoing, incoming] = [0, 0]
    for (const { from, to } of busy) {
      if (from === ends.from) outgoing++
      if (to === ends.to) incoming++
    }
    return (this.#rate(ends, outgoing, incoming) * SLOT_MS) / 1000
  }

  wireBytes(frame: Frame): number {
    const headBytes = payloadStartOf(frame)
    return headBytes + (frame.sizeBytes - headBytes) * this.payloadScale
  }

  #rate({ from, to }: Ends, outgoing: number, incoming: number): number {
    return Math.min(
      this.#linkRates[from * this.#hostRates.length + to] as number,
      (this.#hostRates[from] as number) / outgoing,
      (this.#hostRates[to] as number) / incoming,
    )
  }
}
