/**
 * Finds out who has connected to a relay, and which protocol it speaks. Invariant: the hop to the
 * broker proves no more than the client has proved here, so a relay with weaker TLS settings than
 * its brokers admits nobody whom they would reject.
 */

import type { BlockList, Socket } from 'node:net'
import type { ConnectionOptions, TLSSocket } from 'node:tls'
import type { Guard } from '@ringledger/base'
import type {
  ForwardedClient,
  NetworkLog,
  TlsClientSettings,
  TlsServerSettings,
} from '@ringledger/network'
import {
  BROKER_IDLE_MS,
  ConnectionSniffer,
  HTTP2_FIRST_BYTE,
  hostText,
  keptClientOptions,
  loadBalancers,
  reset,
  TLS_HANDSHAKE,
  TlsAcceptor,
} from '@ringledger/network'

export interface RelayTls {
  readonly server: TlsServerSettings
  /** For the brokers. */
  readonly client: TlsClientSettings
  /** The hop has TLS also for a client that has none. */
  readonly encryptsEveryHop?: boolean
}

export interface Arrival {
  readonly socket: Socket
  readonly client: ForwardedClient
  readonly first: Buffer
  /** `tls`: the relay does not terminate TLS, so the protocol is unknown. */
  readonly protocol: 'remoting' | 'grpc' | 'tls'
}

export interface EntranceOptions {
  readonly tls: RelayTls | undefined
  readonly log: NetworkLog
  readonly guard: Guard
  onArrival(arrival: Arrival): void
  onRejected(client: ForwardedClient, reason: string): void
}

export class RelayEntrance {
  readonly #options: EntranceOptions
  readonly #acceptor: TlsAcceptor | undefined
  readonly #balancers: BlockList | undefined
  /** Those that have sent nothing of their protocol yet, the oldest first. */
  readonly #silent = new Set<Socket>()
  /** By whether it has the relay's certificate. */
  readonly #hops = new Map<boolean, () => ConnectionOptions>()

  /** @throws LedgerError BAD_CONFIG if the certificate cannot be used */
  constructor(options: EntranceOptions) {
    const { tls, log } = options
    this.#options = options
    this.#balancers = tls?.server.loadBalancers && loadBalancers(tls.server.loadBalancers)
    if (tls === undefined || tls.server.mode === 'disabled') return
    this.#acceptor = new TlsAcceptor(tls.server, { log, takesHttp2: true })
  }

  get size(): number {
    return this.#silent.size
  }

  get certificateEndsAtMs(): number | undefined {
    return this.#acceptor?.certificateEndsAtMs
  }

  accept(raw: Socket): void {
    let client: ForwardedClient = { address: raw.remoteAddress ?? '::', port: raw.remotePort ?? 0 }
    const timer = setTimeout(reset, BROKER_IDLE_MS, raw).unref()
    const leave = (): void => {
      clearTimeout(timer)
      this.#silent.delete(raw)
    }
    const guarded = (take: (bytes: Buffer) => void) => (bytes: Buffer) => {
      try {
        take(bytes)
      } catch (error) {
        const name = hostText(client.address, client.port)
        this.#options.guard.contain(error, `the connection of ${name}`, { client: name })
        raw.destroy()
      }
    }
    const onUntrusted = (reason: string): void => this.#options.onRejected(client, reason)
    const arrive = (socket: Socket, first: Buffer): void => {
      leave()
      const isTls = socket === raw && first[0] === TLS_HANDSHAKE
      const protocol = isTls ? 'tls' : first[0] === HTTP2_FIRST_BYTE ? 'grpc' : 'remoting'
      if (socket === raw && !isTls && this.#options.tls?.encryptsEveryHop) {
        client = { ...client, tls: this.#hopFor(undefined), onUntrusted }
      }
      this.#options.onArrival({ socket: socket.pause(), client, first, protocol })
    }
    const sniffer = new ConnectionSniffer(
      { acceptor: this.#acceptor, balancers: this.#balancers },
      raw,
      {
        onClient: (address, port) => {
          client = { address, port }
        },
        onSecure: (secure) => {
          client = { ...client, tls: this.#hopFor(secure), onUntrusted }
          const onFirst = guarded((first) => arrive(secure, first))
          secure.on('error', () => {}).once('data', onFirst)
        },
        onRejected: (reason) => {
          this.#options.onRejected(client, reason)
          raw.destroy()
        },
      },
    )
    const onData: (bytes: Buffer) => void = guarded((bytes) => {
      const first = sniffer.take(bytes)
      if (first !== undefined) arrive(raw.off('data', onData), first)
    })
    this.#silent.add(raw)
    // 'close' follows an error.
    raw.on('error', () => {}).once('close', leave)
    raw.on('data', onData).resume()
  }

  /** Resets the oldest connection that has sent nothing; false if there is none. */
  evict(): boolean {
    const [oldest] = this.#silent
    if (oldest === undefined) return false
    this.#silent.delete(oldest)
    oldest.destroy()
    return true
  }

  close(): void {
    this.#acceptor?.close()
    while (this.evict());
  }

  #hopFor(secure: TLSSocket | undefined): () => ConnectionOptions {
    const { server, client } = this.#options.tls as RelayTls
    // Some releases of Node.js call a resumed session without a certificate authorized.
    const isVerified =
      server.verifiesClients &&
      secure?.authorized === true &&
      secure.getPeerCertificate().raw !== undefined
    const settings = isVerified ? client : { ...client, certPath: '', keyPath: '' }
    const protocols = secure?.alpnProtocol === 'h2' ? { ALPNProtocols: ['h2'] } : {}
    const hop = this.#hops.get(isVerified) ?? keptClientOptions(settings)
    this.#hops.set(isVerified, hop)
    return () => ({ ...hop(), ...protocols })
  }
}
