/**
 * Finds out whether a client has read what was written to it: HTTP/2 peers process frames in order,
 * and acknowledge each PING. Invariant: at most one is in flight.
 */

export class Pings {
  readonly #ping: () => void
  /** Those that wait for the PING in flight; undefined while there is none. */
  #sent: (() => void)[] | undefined
  /** That PING may precede what these have written. */
  #next: (() => void)[] = []

  constructor(ping: () => void) {
    this.#ping = ping
  }

  /** Calls back when the client has read all that is written so far. */
  afterRead(onRead: () => void): void {
    this.#next.push(onRead)
    this.provoke()
  }

  /** Makes a live client send something. */
  provoke(): void {
    if (this.#sent !== undefined) return
    this.#sent = this.#next
    this.#next = []
    this.#ping()
  }

  onAcknowledged(): void {
    const waiting = this.#sent ?? []
    this.#sent = undefined
    if (this.#next.length > 0) this.provoke()
    for (const onRead of waiting) onRead()
  }
}
