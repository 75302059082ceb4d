/** Starts the reads of both caches, and bounds and times them together. */
import type { Clock } from '@ringledger/base'
import type { RangeRead, RangeReader } from './range-reader.ts'

/** The share of the reads in flight that read-ahead may have. */
const AHEAD_SHARE = 0.75

/** `sizeBytes` is less than requested if the file ends there. */
export type OnRead = (sizeBytes: number, error: Error | undefined) => void

export class ReadsInFlight {
  readonly #reader: RangeReader
  readonly #clock: Clock
  readonly #onTimed: (sizeBytes: number, tookMs: number) => void
  readonly #flights: { readonly onRead: OnRead; readonly startedMs: number }[] = []
  readonly #freeIds: number[]
  #hasStarted = false

  constructor(
    reader: RangeReader,
    clock: Clock,
    onTimed: (sizeBytes: number, tookMs: number) => void,
  ) {
    this.#reader = reader
    this.#clock = clock
    this.#onTimed = onTimed
    this.#freeIds = Array.from({ length: reader.maxInFlight }, (_, id) => id)
  }

  mayStart(isAhead: boolean): boolean {
    const reserved = isAhead ? Math.floor(this.#reader.maxInFlight * (1 - AHEAD_SHARE)) : 0
    return this.#freeIds.length > reserved
  }

  start({ path, position, sizeBytes, targetOffset }: Omit<RangeRead, 'id'>, onRead: OnRead): void {
    const id = this.#freeIds.pop() as number
    this.#flights[id] = { onRead, startedMs: this.#clock.monotonicMs() }
    this.#reader.start({ id, path, position, sizeBytes, targetOffset })
    this.#hasStarted = true
  }

  flush(): void {
    if (this.#hasStarted) this.#reader.flush()
    this.#hasStarted = false
  }

  /** Takes the reads that have completed. */
  poll(): void {
    this.#reader.poll(this.#onRead)
  }

  readonly #onRead = (id: number, sizeBytes: number, error: Error | undefined): void => {
    const { onRead, startedMs } = this.#flights[id]!
    this.#freeIds.push(id)
    this.#onTimed(sizeBytes, this.#clock.monotonicMs() - startedMs)
    onRead(sizeBytes, error)
  }
}
