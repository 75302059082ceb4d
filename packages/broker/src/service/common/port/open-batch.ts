/**
 * Collects the messages of `CorePort.appendInBatch`. Invariant: the port closes the batch before
 * anything else that the core thread must see in order.
 */
import { type AppendBatch, writeOwnSlot } from '../../../shared/core-port-api.ts'

const KEPT_BYTES = 128 * 1024

export class OpenBatch {
  readonly #write: (messages: Buffer, batch: AppendBatch) => void
  /** Allocated at its first use, because followers need none. */
  #kept: Buffer | undefined
  #bytes: Buffer | undefined
  #sizeBytes = 0
  #batch: AppendBatch | undefined

  constructor(write: (messages: Buffer, batch: AppendBatch) => void) {
    this.#write = write
  }

  isOf(batch: AppendBatch): boolean {
    return batch === this.#batch
  }

  add(batch: AppendBatch, queueSlot: number, message: Buffer): void {
    if (batch !== this.#batch) this.close()
    this.#batch = batch
    this.#kept ??= Buffer.allocUnsafeSlow(KEPT_BYTES)
    let bytes = this.#bytes ?? this.#kept
    const end = this.#sizeBytes + message.length
    if (end > bytes.length) {
      bytes = Buffer.concat([bytes.subarray(0, this.#sizeBytes)], end + KEPT_BYTES)
    }
    bytes.set(message, this.#sizeBytes)
    writeOwnSlot(bytes, this.#sizeBytes, queueSlot)
    this.#bytes = bytes
    this.#sizeBytes = end
  }

  close(): void {
    const batch = this.#batch
    if (batch === undefined) return
    const messages = (this.#bytes as Buffer).subarray(0, this.#sizeBytes)
    this.#batch = this.#bytes = undefined
    this.#sizeBytes = 0
    batch.isClosed = true
    this.#write(messages, batch)
  }
}
