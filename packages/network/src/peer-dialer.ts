/**
 * Connects to one peer, retrying until it succeeds. The host name is resolved for each attempt. The
 * backoff is short and random after a lost connection, and long after the peer rejected this
 * replica.
 */
import type { Random } from '@ringledger/base'
import type { PeerLink } from './peer-link.ts'
import { dialSocket } from './socket-reader.ts'
import type { PeerTls } from './tls/peer-tls.ts'

export interface PeerAddress {
  readonly witness?: boolean | undefined
  readonly id: string
  readonly host: string
  readonly port: number
}

export interface DialerOptions {
  readonly minBackoffMs: number
  readonly maxBackoffMs: number
  /** The backoff after the peer rejected this replica's HELLO, which an operator must fix. */
  readonly refusedBackoffMs: number
  readonly connectTimeoutMs: number
  readonly random: Random
  /** Absent: clear text. */
  readonly tls?: PeerTls | undefined
  /** Whether the peer is still unconnected. Called before each attempt. */
  isNeeded(): boolean
}

export class PeerDialer {
  readonly peer: PeerAddress

  readonly #options: DialerOptions
  readonly #newLink: () => PeerLink
  readonly #onConnect: (link: PeerLink) => void
  #timer: NodeJS.Timeout | undefined
  #link: PeerLink | undefined
  #attempts = 0
  /** There is an attempt, or a link that came of it. */
  #isBusy = false
  #stopped = false
  /** The peer responded to the last attempt, but no link was established. */
  #inVain = false
  /** For a peer that does not understand TLS yet, if that is allowed. */
  #inClearText = false

  /**
   * `newLink` makes the link for an attempt. `onConnect` is called once its socket is connected.
   */
  constructor(
    peer: PeerAddress,
    options: DialerOptions,
    newLink: () => PeerLink,
    onConnect: (link: PeerLink) => void,
  ) {
    this.peer = peer
    this.#options = options
    this.#newLink = newLink
    this.#onConnect = onConnect
  }

  dial(): void {
    if (this.#stopped) return
    if (!this.#options.isNeeded()) {
      this.#wait(this.#options.refusedBackoffMs)
      return
    }
    this.#isBusy = true
    const link = this.#newLink()
    const { tls } = this.#options
    const secure = this.#inClearText ? undefined : tls?.dialOptions
    const onOpen = (): void => {
      clearTimeout(this.#timer)
      if (socket.localPort === this.peer.port && socket.localAddress === socket.remoteAddress) {
        // Without a listener, TCP can connect a port to itself, which would keep the peer from ever
        // listening there.
        link.close('connected to itself')
        return
      }
      this.#onConnect(link)
    }
    const socket = dialSocket(link, this.peer, onOpen, secure)
    socket.once('connect', () => {
      this.#inVain = true
    })
    this.#link = link
    link.attach(socket)
    link.address = `${this.peer.host}:${this.peer.port}`
    this.#timer = setTimeout(() => link.close('no response'), this.#options.connectTimeoutMs)
  }

  /** Whether `link` is the one of the latest attempt. */
  owns(link: PeerLink): boolean {
    return this.#link === link
  }

  /** Call it when the link is up: the next attempts follow quickly again. */
  succeeded(): void {
    this.#attempts = 0
    this.#inVain = false
    this.#inClearText = false
  }

  /** Dials again after a wait. Call it when the link of the last attempt is gone. */
  retry(rejected: boolean): void {
    if (this.#stopped) return
    this.#isBusy = false
    if (this.#inVain && this.#options.tls?.isOptional) this.#inClearText = !this.#inClearText
    this.#inVain = false
    const { minBackoffMs, maxBackoffMs, refusedBackoffMs, random } = this.#options
    const ceilingMs = Math.min(maxBackoffMs, minBackoffMs * 2 ** this.#attempts)
    this.#attempts = Math.min(this.#attempts + 1, 16)
    const waitMs = rejected ? refusedBackoffMs : ceilingMs * (0.5 + random() / 2)
    this.#wait(waitMs)
  }

  /** A link that the peer had opened is gone. */
  lost(): void {
    if (!this.#isBusy) this.retry(false)
  }

  /** Dials no more. A link that is up stays. */
  stop(): void {
    this.#stopped = true
    clearTimeout(this.#timer)
    if (this.#link?.up === false) this.#link.close('this replica is shutting down')
  }

  #wait(waitMs: number): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.dial(), waitMs)
  }
}
