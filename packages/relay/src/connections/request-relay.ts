/**
 * A group address that keeps its clients' remoting connections open while their broker changes. It
 * serves `ringledger relay`, which `follow`s the leader, and the live migration, which `hold`s all
 * requests and then does a `moveTo` from Apache's master. Invariant: a broker gets a client's
 * heartbeat before its requests; after `moveTo`, every client's heartbeat and queue locks.
 */

import type { Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { eventLogOf, Guard, LogRateLimiter, openFileLimit, systemClock } from '@ringledger/base'
import type { RequestInit } from '@ringledger/network'
import {
  CONNECTION_HOLD_MS,
  DRAIN_QUIET_MS,
  dialLeader,
  type ForwardedClient,
  ForwardedConnection,
  type ForwardTarget,
  type GroupSocketOptions,
  GroupSockets,
  hostText,
  leaveFormerLeader,
  RELAY_SETTLE_MS,
  RELAY_SHORT_SETTLE_MS,
  reset,
  SEND_TIMEOUT_MS,
  SPLICED_DRAIN_LIMIT_MS,
} from '@ringledger/network'
import {
  type Credentials,
  jsonBody,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  signed,
} from '@ringledger/protocol'
import { ClientMemory, fieldsOf, textOf } from './client-memory.ts'
import { DialQueue } from './dial-queue.ts'
import type { Frame } from './frame-intake.ts'
import type { RelayCounts } from './pending-requests.ts'
import { type Arrival, RelayEntrance, type RelayTls } from './relay-entrance.ts'
import { MemoryPool } from './relay-memory.ts'
import { RelayedConnection, type RelayOwner } from './relayed-connection.ts'

export interface RequestRelayOptions extends Omit<GroupSocketOptions, 'isShared'> {
  /** For the relay's own requests. */
  readonly credentials?: Credentials | undefined
  /** The response to a request that is not for a broker; undefined for all others. */
  intercept(request: RemotingCommand): Promise<RequestInit> | undefined
  /**
   * The client ids that Apache's master lists, each once per connection. Only for a live migration:
   * with it, the relay also remembers queue locks, and holds requests without a limit.
   */
  consumersOf?(group: string): Promise<readonly string[]>
  onResponse?(request: RemotingCommand, response: RemotingCommand): void
  /** Absent: TLS is passed through, and such a client cannot be moved. */
  readonly tls?: RelayTls
  /** No request is repeated when its client may have given up. */
  readonly clientTimeoutMs?: number
  /** Relays of one process share them. */
  readonly pools?: { readonly requests: MemoryPool; readonly responses: MemoryPool }
  readonly maxConnections?: number
}

const POOL_BYTES = 128 * 1024 * 1024
const MAX_CONNECTIONS = 20_000
/** Each connection takes two files, and the broker needs as many after the move. */
const FILES_PER_CONNECTION = 4
const TICK_MS = 50

export class RequestRelay {
  /**
   * Clients may also be connected to the master itself. Apache's broker would list such a consumer
   * twice, and half of its queues would go unread, so the relay keeps its heartbeats back.
   */
  isShared = false
  readonly counts: RelayCounts = { requests: 0, repeated: 0, failed: 0 }
  readonly guard: Guard
  readonly #options: RequestRelayOptions
  readonly #sockets: GroupSockets
  readonly #entrance: RelayEntrance
  readonly #lines: LogRateLimiter
  readonly #connections = new Set<RelayedConnection>()
  /** Clients whose requests the relay cannot read. */
  readonly #spliced = new Map<ForwardedConnection, Pick<Arrival, 'client' | 'protocol'>>()
  readonly #memory = new ClientMemory<RelayedConnection>()
  /** The broker has received a heartbeat on these. */
  readonly #registered = new Set<RelayedConnection>()
  readonly #owner: RelayOwner
  readonly #maxConnections: number
  #timer: NodeJS.Timeout | undefined
  #target: ForwardTarget | undefined
  /** The last leader that was followed, even while there is none. */
  #followed: ForwardTarget | undefined
  #isHolding = false
  #isDraining = false
  #moves = 0
  #checkDrained: (() => void) | undefined

  /** @throws LedgerError BAD_CONFIG if the certificate cannot be used */
  constructor(options: RequestRelayOptions) {
    const { tls, log, pools, maxConnections = openFileLimit() / FILES_PER_CONNECTION } = options
    this.#options = options
    this.#maxConnections = Math.floor(Math.min(MAX_CONNECTIONS, maxConnections))
    this.#lines = new LogRateLimiter(eventLogOf(log), { clock: systemClock, usesTimer: true })
    this.guard = new Guard(eventLogOf(log))
    const sockets = { ...options, isShared: false }
    this.#sockets = new GroupSockets(sockets, (socket) => this.#accept(socket))
    this.#entrance = new RelayEntrance({
      tls,
      log,
      guard: this.guard,
      onArrival: (arrival) => this.#onArrival(arrival),
      onRejected: (client, reason) => this.#logClosed(client, reason, 'network.handshake_failed'),
    })
    this.#owner = {
      ...(pools ?? { requests: new MemoryPool(POOL_BYTES), responses: new MemoryPool(POOL_BYTES) }),
      guard: this.guard,
      counts: this.counts,
      dials: new DialQueue(() => performance.now()),
      clientTimeoutMs: options.clientTimeoutMs ?? SEND_TIMEOUT_MS,
      holdsIndefinitely: options.consumersOf !== undefined,
      nowMs: () => performance.now(),
      target: () => this.#target,
      isHolding: () => this.#isHolding,
      dial: (target, client, onAccepted) => dialLeader(target, client, 'move', onAccepted),
      introduction: (connection) => this.#memory.heartbeatOf(connection)?.requests ?? [],
      onRequest: (...request) => this.#onRequest(...request),
      onResponse: (...response) => this.#onResponse(...response),
      onProgress: () => this.#checkDrained?.(),
      onProblem: ({ client }, problem) => this.#logClosed(client, problem, 'relay.client_closed'),
      onClose: (connection) => {
        this.#connections.delete(connection)
        this.#registered.delete(connection)
        this.#memory.forget(connection)
        this.#checkDrained?.()
      },
    }
  }

  /** @throws LedgerError PORT_BUSY, BAD_CONFIG */
  async listen(): Promise<void> {
    await this.#sockets.open()
    // After the sockets were read, so that a stall of this process is not taken for a client's.
    this.#timer = setInterval(() => setImmediate(() => this.#tick()), TICK_MS).unref()
  }

  get clientCount(): number {
    return this.#clients().length + this.#spliced.size
  }

  get certificateEndsAtMs(): number | undefined {
    return this.#entrance.certificateEndsAtMs
  }

  /** Those of the clients that use gRPC, or TLS that is passed through. */
  get splicedCount(): number {
    return this.#spliced.size
  }

  /** The address of a client that cannot be moved, because it uses TLS. */
  get encryptedClient(): string | undefined {
    const client = this.#spliced.values().find(({ protocol }) => protocol === 'tls')?.client
    return client && hostText(client.address, client.port)
  }

  /** A consumer has not sent a heartbeat yet, so the next broker would not know it. */
  get lacksHeartbeats(): boolean {
    return this.#clients().some((one) => one.hasPolled && !this.#memory.heartbeatOf(one))
  }

  /** For new connections. */
  forwardTo(target: ForwardTarget): void {
    this.#target = target
    this.#flush()
  }

  /** Holds new requests. Resolves when only long polls lack a response, or the hold has ended. */
  hold(): Promise<void> {
    this.#isHolding = true
    const earlier = this.#checkDrained
    return new Promise((resolve) => {
      const check = (): void => {
        if (this.#isHolding && this.#clients().some(({ isBusy }) => isBusy)) return
        this.#checkDrained = undefined
        earlier?.()
        resolve()
      }
      this.#checkDrained = check
      check()
    })
  }

  /** Ends a hold. */
  release(): void {
    this.#isHolding = false
    this.#checkDrained?.()
    this.#flush()
  }

  /**
   * Moves each connection to the leader as soon as the former one has responded to it.
   * `wasReleased`: that one has stepped down, so its responses are worth a longer wait.
   */
  follow(leader: ForwardTarget, wasReleased: boolean): void {
    const isNew = leader !== this.#followed
    this.#followed = leader
    this.#target = leader
    if (isNew) {
      leaveFormerLeader(this.#spliced.keys(), SPLICED_DRAIN_LIMIT_MS)
      const settleMs = wasReleased ? RELAY_SETTLE_MS : RELAY_SHORT_SETTLE_MS
      for (const connection of this.#clients()) void connection.move(settleMs)
    }
    this.release()
  }

  /** Connects to nobody until `follow`. A leader that is only unreachable keeps its connections. */
  loseLeader(hasSteppedDown: boolean): void {
    this.#target = undefined
    this.#isHolding = hasSteppedDown
    this.#flush()
  }

  /**
   * Before a stop: takes no more connections, and resolves when the clients have left or the time
   * is up. Meanwhile the leader must be asked to drain them, again for those that reach it late.
   */
  async drain(askLeader: () => void): Promise<void> {
    this.#isDraining = true
    this.#sockets.close()
    for (const connection of this.#connections) connection.isDraining = true
    const endMs = performance.now() + SPLICED_DRAIN_LIMIT_MS
    while (this.clientCount > 0 && performance.now() < endMs) {
      askLeader()
      await delay(DRAIN_QUIET_MS / 2)
    }
  }

  /** Moves all connections to `target`, and ends the hold. */
  async moveTo(target: ForwardTarget): Promise<void> {
    const move = ++this.#moves
    this.#isHolding = true
    this.isShared = false
    this.#target = target
    const limit = Promise.withResolvers<void>()
    const timer = setTimeout(limit.resolve, CONNECTION_HOLD_MS)
    await Promise.race([this.#introduce(move), limit.promise])
    clearTimeout(timer)
    if (move === this.#moves) this.release()
  }

  /** Unregisters the consumers that the master also knows through a connection of their own. */
  async removeDuplicates(): Promise<void> {
    for (const connection of [...this.#registered]) {
      if (!(await this.#isKnownElsewhere(connection)) || !this.isShared) continue
      const { clientId: clientID, consumerGroups = [] } = this.#memory.heartbeatOf(connection) ?? {}
      this.#registered.delete(connection)
      for (const consumerGroup of consumerGroups) {
        const request = { code: RequestCode.UNREGISTER_CLIENT, ext: { clientID, consumerGroup } }
        void connection.ask(signed(request, this.#options.credentials))
      }
    }
  }

  close(): void {
    this.#sockets.close()
    this.#entrance.close()
    clearInterval(this.#timer)
    for (const connection of [...this.#connections, ...this.#spliced.keys()]) connection.reset()
    this.#lines.close()
    this.#checkDrained?.()
  }

  #tick(): void {
    const nowMs = performance.now()
    this.#owner.dials.tick(nowMs)
    for (const connection of this.#connections) connection.tick(nowMs)
    // A request also stops counting by its age.
    this.#checkDrained?.()
  }

  async #introduce(move: number): Promise<void> {
    for (const spliced of this.#spliced.keys()) spliced.reset()
    await Promise.all(this.#clients().map((connection) => connection.move(0)))
    if (move !== this.#moves) return
    const { credentials } = this.#options
    const locks = this.#memory.lockRequests()
    await Promise.all(locks.map(([holder, request]) => holder.ask(signed(request, credentials))))
  }

  #clients(): RelayedConnection[] {
    return [...this.#connections].filter(({ isForwarded }) => isForwarded)
  }

  #flush(): void {
    for (const connection of this.#clients()) connection.flush()
    for (const spliced of this.#spliced.keys()) this.#forwardSpliced(spliced)
  }

  #forwardSpliced(spliced: ForwardedConnection): void {
    if (!spliced.isSpliced) spliced.forwardTo(this.#isHolding ? undefined : this.#target)
  }

  #accept(socket: Socket): void {
    const count = this.#entrance.size + this.#connections.size + this.#spliced.size
    if (count < this.#maxConnections || this.#entrance.evict() || this.#evictSilent()) {
      this.#entrance.accept(socket)
      return
    }
    const maxConnections = this.#maxConnections
    const line = `rejecting new connections: the limit of ${maxConnections} is reached`
    const fields = { port: this.#options.port, maxConnections }
    this.#lines.logOncePerMinute(line, line, 'network.connection_limit', fields)
    reset(socket.on('error', () => {}))
  }

  /** Resets the oldest connection that has sent nothing for a broker; false if there is none. */
  #evictSilent(): boolean {
    const silent = this.#connections.values().find(({ isForwarded }) => !isForwarded)
    silent?.reset()
    return silent !== undefined
  }

  #onArrival({ socket, client, first, protocol }: Arrival): void {
    if (protocol === 'remoting') {
      const connection = new RelayedConnection(socket, client, this.#owner)
      connection.isDraining = this.#isDraining
      this.#connections.add(connection)
      connection.start(first)
      return
    }
    const spliced = new ForwardedConnection(socket, {
      holdMs: CONNECTION_HOLD_MS,
      origin: client,
      first,
      onEnd: (one) => this.#spliced.delete(one),
    })
    this.#spliced.set(spliced, { client, protocol })
    this.#forwardSpliced(spliced)
  }

  #logClosed(
    { address, port }: ForwardedClient,
    reason: string,
    code: 'network.handshake_failed' | 'relay.client_closed',
  ): void {
    const client = hostText(address, port)
    const line = `closed the connection of ${client}: ${reason}`
    this.#lines.logOncePerMinute(`${address} ${reason}`, line, code, { client })
  }

  #onRequest(connection: RelayedConnection, frame: Frame): void {
    const request = frame.command
    this.#memory.onRequest(connection, request, frame.chargedBytes)
    const mayBeDuplicate = request.code === RequestCode.HEART_BEAT && this.isShared
    const own = mayBeDuplicate ? this.#keepBack(connection) : this.#options.intercept(request)
    if (own === undefined) {
      this.#forward(connection, frame)
      return
    }
    const proceed = (response: RequestInit | undefined): void => {
      if (!this.#connections.has(connection)) return
      if (response === undefined) this.#forward(connection, frame)
      else connection.respond(frame, response)
      connection.flush()
    }
    connection.defer(own.then(proceed))
  }

  #forward(connection: RelayedConnection, frame: Frame): void {
    if (frame.command.code === RequestCode.HEART_BEAT) this.#registered.add(connection)
    connection.forward(frame)
  }

  async #keepBack(connection: RelayedConnection): Promise<RequestInit | undefined> {
    const isKept = (await this.#isKnownElsewhere(connection)) && this.isShared
    return isKept ? { code: ResponseCode.SUCCESS } : undefined
  }

  async #isKnownElsewhere(connection: RelayedConnection): Promise<boolean> {
    const { clientId, consumerGroups = [] } = this.#memory.heartbeatOf(connection) ?? {}
    const own = this.#registered.has(connection) ? 1 : 0
    for (const group of consumerGroups) {
      const ids = (await this.#options.consumersOf?.(group).catch(() => [])) ?? []
      if (ids.filter((id) => id === clientId).length <= own) return false
    }
    return consumerGroups.length > 0
  }

  #onResponse(
    connection: RelayedConnection,
    request: RemotingCommand,
    response: RemotingCommand,
  ): Buffer | undefined {
    this.#options.onResponse?.(request, response)
    // RingLedger's brokers replicate their locks, and list no consumer twice.
    if (this.#options.consumersOf === undefined) return undefined
    if (response.code !== ResponseCode.SUCCESS) return undefined
    this.#memory.onResponse(connection, request, response)
    if (request.code !== RequestCode.GET_CONSUMER_LIST_BY_GROUP) return undefined
    const { consumerIdList: ids } = fieldsOf(response.body)
    if (!Array.isArray(ids)) return undefined
    return jsonBody({ consumerIdList: [...new Set(ids.flatMap((id) => textOf(id) ?? []))] })
  }
}
