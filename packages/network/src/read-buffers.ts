/**
 * The read buffers of one thread. Most connections are idle, and each read completes before the
 * next begins, so all connections share one buffer. Only a partial frame needs its own buffer until
 * the rest arrives. Invariant: the shared buffer keeps nothing between reads.
 */

const MAX_SPARES = 32

export class ReadBuffers {
  /**
   * Only for socket reads: data from another source could arrive while a read is being processed.
   */
  readonly common: Buffer
  readonly #spares: Buffer[] = []

  constructor(sizeBytes: number) {
    this.common = Buffer.allocUnsafeSlow(sizeBytes)
  }

  take(): Buffer {
    return this.#spares.pop() ?? Buffer.allocUnsafeSlow(this.common.length)
  }

  giveBack(buffer: Buffer): void {
    if (this.#spares.length < MAX_SPARES) this.#spares.push(buffer)
  }
}
