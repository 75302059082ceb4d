/**
 * Detects whether a former leader on this host still listens on a shared group address: a paused
 * process keeps its sockets, and would receive connections that it cannot serve. The leader binds
 * the UDP port of the same number as an exclusive lock. Invariant: a leader without the lock after
 * `SHARED_PORT_GRACE_MS` reports the group address as blocked, until it gets the lock.
 */

import { createSocket, type Socket } from 'node:dgram'
import { isIPv6 } from 'node:net'
import { SHARED_PORT_GRACE_MS } from '@ringledger/network'

const RETRY_MS = 100

export class SharedPortClaim {
  readonly #address: { readonly address: string; readonly port: number }
  readonly #onBlocked: (isBlocked: boolean) => void
  #socket: Socket | undefined
  #retry: NodeJS.Timeout | undefined
  #isWanted = false
  #isBlocked = false

  constructor(host: string, port: number, onBlocked: (isBlocked: boolean) => void) {
    this.#address = { address: host, port }
    this.#onBlocked = onBlocked
  }

  update(leads: boolean): void {
    if (leads === this.#isWanted) return
    this.#isWanted = leads
    clearTimeout(this.#retry)
    this.#socket?.close()
    this.#socket = undefined
    if (leads) this.#claim(0)
    else this.#report(false)
  }

  #claim(waitedMs: number): void {
    const socket = createSocket(isIPv6(this.#address.address) ? 'udp6' : 'udp4').unref()
    this.#socket = socket
    socket.once('error', () => {
      if (socket !== this.#socket) return
      socket.close()
      this.#socket = undefined
      if (waitedMs >= SHARED_PORT_GRACE_MS) this.#report(true)
      this.#retry = setTimeout(() => this.#claim(waitedMs + RETRY_MS), RETRY_MS).unref()
    })
    socket.bind(this.#address, () => this.#report(false))
  }

  #report(isBlocked: boolean): void {
    if (isBlocked === this.#isBlocked) return
    this.#isBlocked = isBlocked
    this.#onBlocked(isBlocked)
  }
}
