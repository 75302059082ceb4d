/**
 * The listening sockets of the group address in one thread. A replica with a host of its own always
 * listens. Replicas on one host share the port; docs/design/group-address.md explains how.
 * Invariant on a shared port: while a leader listens, new connections reach no follower.
 */
import { createServer, isIPv4, type Server, type Socket } from 'node:net'
import { IS_LINUX, LedgerError, logEvent } from '@ringledger/base'
import { LISTEN_BACKLOG, type ListenAddress, listenOn } from '../listen.ts'
import type { NetworkLog } from '../log.ts'
import { listenAsRelay, type PortService } from './relay-port.ts'

export interface GroupSocketOptions extends ListenAddress {
  /** Taken as well if it is free; 0: none. */
  readonly vipPort: number
  /** The other replicas listen on the same address. */
  readonly isShared: boolean
  /** For tests. Default: on Linux. */
  readonly hasStandby?: boolean
  /** Lets a successor of this relay listen beside it. */
  readonly service?: PortService
  readonly log: NetworkLog
}

/** While another replica is about to release the port. */
const QUICK_RETRY_MS = 5
const QUICK_RETRIES = 400
const SLOW_RETRY_MS = 250

export class GroupSockets {
  readonly #options: GroupSocketOptions
  readonly #accept: (socket: Socket) => void
  readonly #permanent: Server[] = []
  /** By port. Only on a shared port, while this replica is the one to get the connections. */
  readonly #preferred = new Map<number, Server>()
  #hasStandby = false

  constructor(options: GroupSocketOptions, accept: (socket: Socket) => void) {
    this.#options = options
    this.#accept = accept
  }

  /** @throws LedgerError PORT_BUSY, BAD_CONFIG */
  async open(): Promise<void> {
    const { host, isShared, hasStandby = IS_LINUX } = this.#options
    if (!isShared) return await this.#openPermanent(this.#options)
    if (!hasStandby || !isIPv4(host)) return
    try {
      // Linux prefers an IPv4 socket to an IPv6 socket with the same, mapped, address.
      await this.#openPermanent({ ...this.#options, host: `::ffff:${host}`, reusePort: true })
      this.#hasStandby = true
    } catch (error) {
      // Any other error means that this system has no IPv6 sockets.
      if (error instanceof LedgerError && error.code === 'PORT_BUSY') throw error
    }
  }

  /** Without standby sockets, a follower has to take the port over for an election. */
  update(leads: boolean, isElecting: boolean): void {
    if (!this.#options.isShared) return
    if (leads || (isElecting && !this.#hasStandby)) {
      const { port, vipPort } = this.#options
      for (const one of [port, vipPort]) {
        if (one > 0 && !this.#preferred.has(one)) this.#openPreferred(one)
      }
      return
    }
    for (const server of this.#preferred.values()) server.close()
    this.#preferred.clear()
  }

  close(): void {
    this.update(false, false)
    for (const server of this.#permanent.splice(0)) server.close()
  }

  async #openPermanent(address: ListenAddress): Promise<void> {
    const { vipPort, log } = this.#options
    await this.#listen(address)
    if (vipPort === 0) return
    await this.#listen({ ...address, port: vipPort }).catch((error: Error) => {
      logEvent(
        log,
        `Java clients up to 4.4.0 cannot use the group address: ${error.message}`,
        'network.listen_failed',
        { port: vipPort },
      )
    })
  }

  async #listen(address: ListenAddress): Promise<void> {
    const server = this.#createServer()
    const { service } = this.#options
    await (service ? listenAsRelay(server, address, service) : listenOn(server, address))
    server.on('error', (error) =>
      logEvent(
        this.#options.log,
        `accepting a connection failed: ${error.message}`,
        'network.accept_failed',
        { port: address.port },
      ),
    )
    this.#permanent.push(server)
  }

  #openPreferred(port: number): void {
    const { host } = this.#options
    const reusePort = this.#hasStandby || this.#options.reusePort === true
    const server = this.#createServer()
    this.#preferred.set(port, server)
    let failures = 0
    const listen = (): void => {
      if (this.#preferred.get(port) === server && !server.listening) {
        server.listen({ host, port, reusePort, backlog: LISTEN_BACKLOG })
      }
    }
    server.on('error', (error) => {
      failures++
      if (failures === QUICK_RETRIES && port === this.#options.port) {
        logEvent(
          this.#options.log,
          `cannot listen on the group address: ${error.message}; retrying`,
          'network.group_address_busy',
          { port },
        )
      }
      setTimeout(listen, failures < QUICK_RETRIES ? QUICK_RETRY_MS : SLOW_RETRY_MS).unref()
    })
    listen()
  }

  #createServer(): Server {
    return createServer({ pauseOnConnect: true, noDelay: true }, this.#accept)
  }
}
