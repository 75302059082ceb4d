/**
 * Inspects the first bytes of a connection for a TLS handshake, a PROXY protocol header, a
 * follower's preamble or a relay's hello. Invariant: no frame is read before the connection
 * satisfies the port's settings.
 */
import type { BlockList, Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { isLoopbackHost } from '@ringledger/base'
import { ACCEPTED, readPreamble } from '../group/preamble.ts'
import { forwarderIdOf, readHello } from '../group/relay-hello.ts'
import type { RelayWatchers } from '../group/relay-watchers.ts'
import { TLS_HANDSHAKE, type TlsAcceptor } from './acceptor.ts'
import { isLoadBalancer, readProxyHeader } from './proxy-header.ts'

/** Admits the connections that followers forward from the group address. */
export interface ForwardedGate {
  readonly key: string
  /** Absent: relays are rejected. */
  readonly relays?: RelayWatchers | undefined
  /** False: this replica does not lead, or does not serve yet. */
  isOpen(): boolean
  /** Asked while it is open. False: the follower is not a member of the broker group. */
  admits?(followerId: string): boolean
}

export interface SnifferOptions {
  /** Absent: the port takes only clear text. */
  readonly acceptor: TlsAcceptor | undefined
  /** The load balancers that are trusted to send a client's address. */
  readonly balancers?: BlockList | undefined
  /** Absent: no follower forwards connections to this port. */
  readonly forwarded?: ForwardedGate | undefined
}

export interface SnifferEvents {
  /** The client speaks TLS, and its handshake is done. */
  onSecure(socket: TLSSocket): void
  onRejected(reason: string): void
  /** The connection comes from this client, through a load balancer or a follower. */
  onClient?(address: string, port: number): void
  /** A follower forwards the connection. If it is not accepted, the follower tries again. */
  onForwarded?(isAccepted: boolean, forwarderId: string, isMovedByRelay?: boolean): void
}

export class ConnectionSniffer {
  readonly #acceptor: TlsAcceptor | undefined
  readonly #socket: Socket
  readonly #events: SnifferEvents
  readonly #balancers: BlockList | undefined
  /** Set until the first bytes show whether they are a follower's preamble. */
  #forwarded: ForwardedGate | undefined
  #mayHaveHeader: boolean
  /** A relay watches this replica, and sends nothing but hellos. */
  #isWatching = false
  /** The beginning of a header that has not arrived as a whole. */
  #held: Buffer | undefined

  constructor(
    { acceptor, balancers, forwarded }: SnifferOptions,
    socket: Socket,
    events: SnifferEvents,
  ) {
    this.#acceptor = acceptor
    this.#balancers = balancers
    this.#forwarded = forwarded
    this.#mayHaveHeader = isLoadBalancer(balancers, socket.remoteAddress)
    this.#socket = socket
    this.#events = events
  }

  /**
   * Consumes the bytes read. Returns the first bytes of a plaintext connection, or undefined if
   * more are needed or an event reports the outcome.
   */
  take(bytes: Buffer): Buffer | undefined {
    let rest: Buffer | undefined = this.#held ? Buffer.concat([this.#held, bytes]) : bytes
    this.#held = undefined
    if (this.#forwarded !== undefined) rest = this.#withoutPreamble(rest, this.#forwarded)
    if (rest !== undefined && this.#mayHaveHeader) rest = this.#withoutHeader(rest)
    if (rest === undefined || rest.length === 0) return undefined
    if (rest[0] === TLS_HANDSHAKE && this.#acceptor !== undefined) {
      this.#acceptor.begin(this.#socket, rest, this.#events)
      return undefined
    }
    if (this.#acceptor?.mode !== 'enforcing') return rest
    this.#events.onRejected('it does not use TLS, which this port requires')
    return undefined
  }

  #withoutPreamble(whole: Buffer, gate: ForwardedGate): Buffer | undefined {
    const preamble = this.#isWatching ? 'none' : readPreamble(whole, gate.key)
    if (preamble === 'none' && gate.relays) return this.#withoutHello(whole, gate, gate.relays)
    if (preamble === 'more') {
      this.#held = Buffer.from(whole)
      return undefined
    }
    if (preamble === 'forged') {
      this.#events.onRejected('it sent a client address without the signature of a replica')
      return undefined
    }
    this.#forwarded = undefined
    if (preamble === 'none') return whole
    const isAccepted = gate.isOpen() && gate.admits?.(preamble.forwarderId) !== false
    this.#events.onForwarded?.(isAccepted, preamble.forwarderId)
    if (!isAccepted) return undefined
    const { address, port } = preamble.client
    this.#events.onClient?.(address, port)
    // The follower passes a load balancer's header on unread.
    this.#mayHaveHeader = isLoadBalancer(this.#balancers, address)
    this.#socket.write(ACCEPTED)
    return whole.subarray(preamble.sizeBytes)
  }

  #withoutHello(whole: Buffer, gate: ForwardedGate, relays: RelayWatchers): Buffer | undefined {
    const { remoteAddress = '' } = this.#socket
    const isTrusted = isLoadBalancer(this.#balancers, remoteAddress)
    let rest = whole
    let hello = readHello(rest)
    while (typeof hello !== 'string' && (hello.purpose === 'watch' || hello.purpose === 'stop')) {
      this.#isWatching = true
      relays.onHello(this.#socket, hello, isTrusted)
      rest = rest.subarray(hello.sizeBytes)
      hello = readHello(rest)
    }
    if (hello === 'more') {
      this.#held = Buffer.from(rest)
      return undefined
    }
    if (hello === 'broken' || this.#isWatching) {
      this.#events.onRejected('its relay hello is invalid')
      return undefined
    }
    this.#forwarded = undefined
    if (hello === 'none') return whole
    const { client, relayId, purpose, sizeBytes } = hello
    const isAccepted = gate.isOpen() && relays.isMeant(hello)
    this.#events.onForwarded?.(isAccepted, forwarderIdOf(relayId), purpose === 'move')
    if (!isAccepted) return undefined
    // A client on the relay's host must not pass for one on this host.
    if (client && isTrusted && (!isLoopbackHost(client.address) || isLoopbackHost(remoteAddress))) {
      this.#events.onClient?.(client.address, client.port)
    }
    // What follows comes from the client, which must not name another address.
    this.#mayHaveHeader = false
    this.#socket.write(ACCEPTED)
    return whole.subarray(sizeBytes)
  }

  #withoutHeader(whole: Buffer): Buffer | undefined {
    const header = readProxyHeader(whole)
    if (header === 'more') {
      this.#held = Buffer.from(whole)
      return undefined
    }
    if (header === 'broken') {
      this.#events.onRejected('its PROXY protocol header is invalid')
      return undefined
    }
    this.#mayHaveHeader = false
    if (header === 'none') return whole
    if (header.client) this.#events.onClient?.(header.client.address, header.client.port)
    return whole.subarray(header.sizeBytes)
  }
}
