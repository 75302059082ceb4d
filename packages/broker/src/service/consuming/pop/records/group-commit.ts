/**
 * Group commit for POP's records: those that arrive while a batch is in flight form the next batch.
 * A Raft round costs all replicas more CPU time than the rest of a pop, so busy consumers share
 * rounds, and an idle one waits for nobody. Invariant: records reach the log in call order.
 */
import type { OnWritten, ReviveQueue } from '../../groups/revive-queue.ts'

/** In a batch, and in flight: half of the appends that the broker thread may have in flight. */
const MAX_RECORDS = 8_192
/**
 * A batch holds back the next one for at most this long. Between distant replicas, waiting for its
 * commit would add a round trip to every request.
 */
export const BATCH_INTERVAL_MS = 2

interface Waiting {
  readonly record: Buffer
  readonly onWritten: OnWritten
  readonly onAppended: (() => void) | undefined
}

export class GroupCommit {
  readonly #queue: Pick<ReviveQueue, 'append'>
  #next: Waiting[] = []
  #inFlightCount = 0
  #writtenAtMs = 0
  #isClosed = false

  constructor(queue: Pick<ReviveQueue, 'append'>) {
    this.#queue = queue
  }

  /** The monotonic time from which `flush` writes. */
  get dueMs(): number {
    if (this.#inFlightCount === 0) return 0
    if (this.#inFlightCount + this.#next.length > MAX_RECORDS) return Number.POSITIVE_INFINITY
    return this.#writtenAtMs + BATCH_INTERVAL_MS
  }

  get hasRecords(): boolean {
    return this.#next.length > 0
  }

  /**
   * False: nothing will be written, and `onDone` will not be called. Until `close`, whatever
   * `onAppended` appends lies between this record and the next.
   */
  add(record: Buffer, onDone: OnWritten, onAppended?: () => void): boolean {
    if (this.#isClosed) return this.#queue.append(record, onDone)
    if (this.#next.length >= MAX_RECORDS) return false
    this.#next.push({ record, onWritten: onDone, onAppended })
    return true
  }

  flush(nowMs: number): void {
    if (!this.hasRecords || nowMs < this.dueMs) return
    this.#writtenAtMs = nowMs
    this.#writeNext()
  }

  /** Nobody flushes from now on. The core thread decides what a former leader may still write. */
  close(): void {
    this.#isClosed = true
    this.#writeNext()
  }

  #writeNext(): void {
    const batch = this.#next
    this.#next = []
    this.#inFlightCount += batch.length
    for (const { record, onWritten, onAppended } of batch) {
      const onDone: OnWritten = (result) => {
        this.#inFlightCount -= 1
        onWritten(result)
      }
      if (this.#queue.append(record, onDone)) onAppended?.()
      else onDone({ ok: false, code: 'BUSY' })
    }
  }
}
