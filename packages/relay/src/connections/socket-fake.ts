/** A socket whose other end is a test, which decides when and in which pieces bytes move. */
import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'

const READ_BYTES = 64 * 1024

export class FakeSocket extends EventEmitter {
  destroyed = false
  writableEnded = false
  /** Sees every write as it happens. */
  onWrite: (bytes: Buffer) => void = () => {}
  #isPaused = false
  #unread: Buffer = Buffer.alloc(0)
  readonly #unsent: { bytes: Buffer; onSent: (() => void) | undefined }[] = []

  get socket(): Socket {
    return this as unknown as Socket
  }

  get writable(): boolean {
    return !this.destroyed && !this.writableEnded
  }

  get writableLength(): number {
    return this.#unsent.reduce((sum, { bytes }) => sum + bytes.length, 0)
  }

  get writableNeedDrain(): boolean {
    return this.writableLength >= READ_BYTES
  }

  /** Bytes from the other end. */
  arrive(bytes: Buffer): void {
    this.#unread = Buffer.concat([this.#unread, bytes])
    this.#read()
  }

  /** The other end takes up to `count` writes. */
  take(count: number = Number.POSITIVE_INFINITY): Buffer[] {
    const taken = this.#unsent.splice(0, count)
    for (const { onSent } of taken) onSent?.()
    if (taken.length > 0 && this.#unsent.length === 0) this.emit('drain')
    return taken.map(({ bytes }) => bytes)
  }

  write(bytes: Buffer, onSent?: () => void): boolean {
    this.onWrite(bytes)
    this.#unsent.push({ bytes, onSent })
    return !this.writableNeedDrain
  }

  pause(): this {
    this.#isPaused = true
    return this
  }

  resume(): this {
    this.#isPaused = false
    queueMicrotask(() => this.#read())
    return this
  }

  end(): void {
    this.writableEnded = true
  }

  destroy(): void {
    if (this.destroyed) return
    this.destroyed = true
    for (const { onSent } of this.#unsent.splice(0)) queueMicrotask(() => onSent?.())
    queueMicrotask(() => this.emit('close'))
  }

  resetAndDestroy(): void {
    this.destroy()
  }

  cork(): void {}
  uncork(): void {}
  setTimeout(): void {}

  #read(): void {
    while (!this.#isPaused && !this.destroyed && this.#unread.length > 0) {
      const bytes = this.#unread.subarray(0, READ_BYTES)
      this.#unread = this.#unread.subarray(bytes.length)
      this.emit('data', bytes)
    }
  }
}
