/**
 * ASYNC_FLUSH on the I/O thread: prepares segments for the append thread, and writes what that
 * thread has not. Invariant: written entries may be acknowledged, so only Raft truncates them.
 */
import { Doorbell, type LogArena } from 'sharedarraybuffer-ringbuffer'
import type { LogStore } from '../store/log-store.ts'
import type { AppendPort } from './append-port.ts'
import { appendPortOf, type IoPort } from './io-port.ts'
import type { SpaceWatch } from './space-watch.ts'

interface AsyncFlushOptions {
  readonly store: LogStore
  readonly port: IoPort
  readonly arena: LogArena
  readonly coreDoorbell: SharedArrayBuffer
}

export class AsyncFlush {
  readonly #store: LogStore
  readonly #arena: LogArena
  readonly #port: AppendPort
  readonly #core: Doorbell
  readonly #space: SpaceWatch

  constructor({ store, port, arena, coreDoorbell }: AsyncFlushOptions, space: SpaceWatch) {
    this.#store = store
    this.#arena = arena
    this.#port = appendPortOf(port)
    this.#core = new Doorbell(coreDoorbell)
    this.#space = space
    this.restart()
  }

  get written(): number {
    return this.#port.written
  }

  /** Stops the append thread, until `extendLimit`. */
  revoke(): void {
    this.#port.revoke()
  }

  /** While the append thread is stopped: the files end where the store does. */
  restart(): void {
    this.#port.written = this.#store.end.position
  }

  /** Lets the append thread write as much as the arena can take during a sync. */
  extendLimit(): void {
    const store = this.#store
    const port = this.#port
    // Apache rejects a store with more than one empty segment.
    const aheadBytes = Math.min(this.#arena.sizeBytes, store.layout.segmentBytes)
    const needsSegment = store.end.position + aheadBytes > store.segmentsEnd
    if (needsSegment && !this.#space.isFull) store.addSegment()
    const before = port.limit
    store.reservedTo = store.end.position + this.#arena.sizeBytes
    const fitsTo = Math.floor(this.#space.fitsToPosition)
    port.limit = Math.min(store.reservedTo, store.segmentsEnd, fitsTo)
    if (port.requested > before) port.doorbell.ring()
  }

  /** Completes the page cache's copy of the log up to `position`. @throws DiskError */
  writeRest(position: number): void {
    const port = this.#port
    if (port.written >= position) return
    port.lock()
    try {
      if (port.written >= position) return
      this.#store.write(this.#arena, port.written, position)
      port.written = position
    } finally {
      port.unlock()
    }
    this.#core.ring()
    if (port.requested > position) port.doorbell.ring()
  }

  closeStore(): void {
    const store = this.#store
    this.revoke()
    // A full disk had no space for their index units. The next start finds them, as after a kill.
    if (this.written > store.end.position) store.abandon()
    else {
      // A write that has failed may have left a part of its bytes.
      if (this.#port.requested > this.written) store.truncate(this.written)
      store.closeClean()
    }
  }
}
