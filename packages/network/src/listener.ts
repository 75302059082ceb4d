/**
 * Listens for clients on one or more ports. Invariants:
 * - There are at most `maxConnections` connections, and silent ones cannot lock others out.
 * - Clients cannot exhaust the file descriptors that the process itself needs, at any limit.
 * - Idle connections are closed. One timer checks all of them.
 * - After `close`, nothing remains on the event loop.
 */

import { createServer, type Server, type Socket } from 'node:net'
import {
  CAN_SHARE_READ_BUFFER,
  connectionsWithinFiles,
  eventLogOf,
  Guard,
  logEvent,
  MAX_CONNECTIONS,
  openFileLimit,
} from '@ringledger/base'
import {
  Connection,
  type ConnectionContext,
  type ConnectionHandlers,
  type LentSocket,
  NO_HTTP2,
} from './connection.ts'
import { BROKER_IDLE_MS } from './group/timetable.ts'
import { type ListenAddress, listenOn } from './listen.ts'
import { connectionLogLimiter, type NetworkLog, silentLog } from './log.ts'
import { ThreadMemory } from './memory/reservations.ts'
import { ReadBuffers } from './read-buffers.ts'
import { readAccepted } from './socket-reader.ts'
import { TlsAcceptor, type TlsAcceptorOptions } from './tls/acceptor.ts'
import type { ForwardedGate } from './tls/connection-sniffer.ts'
import { loadBalancers } from './tls/proxy-header.ts'

import type { TlsServerSettings } from './tls/settings.ts'
import { Turn } from './turn.ts'

export interface RemotingListenerOptions extends ListenAddress {
  /** Shared by everything in this thread that writes to sockets. */
  readonly turn?: Turn
  readonly log?: NetworkLog
  /** Called for each exception of a handler, which costs its client the connection. */
  readonly onContained?: () => void
  readonly maxConnections?: number
  /** The number of file descriptors reserved for the process's own files and connections. */
  readonly ownFiles?: number
  /** A budget that the listener shares with others. It replaces `ownFiles` and `maxConnections`. */
  readonly files?: {
    /** Of the listeners that share `connectionIds`. */
    readonly capacity: number
    readonly freeFiles: number
    addConnections(count: number): void
  }
  /** For tests: how many files the process may open. */
  readonly openFileLimit?: number
  /** The numbering of connections, so that several listeners in one process use distinct ids. */
  readonly connectionIds?: { readonly first: number; readonly step: number }
  /** A connection without traffic for this time is closed. */
  readonly idleMs?: number
  /** For this limit and the next one see {@link ConnectionLimits}. */
  readonly outboxHighWaterBytes?: number
  readonly outboxMaxBytes?: number
  /** The limit for the unread responses of all connections together. */
  readonly backlogMaxBytes?: number
  readonly readBufferBytes?: number
  /** The memory of all connections together for frames that do not fit into the read buffer. */
  readonly maxLargeFrameBytes?: number
  /** A budget that the listener shares with others. It replaces `maxLargeFrameBytes`. */
  readonly memory?: ThreadMemory
  /** Absent: all clients speak in clear text. */
  readonly tls?: TlsServerSettings | undefined
  /** For tests. */
  readonly tlsOptions?: Partial<TlsAcceptorOptions>
}

/** Fewer than these may surprise an operator. */
const MANY_CONNECTIONS = 10_000
const DEFAULT_OWN_FILES = 128
const DEFAULT_OUTBOX_HIGH_WATER_BYTES = 1024 * 1024
const DEFAULT_OUTBOX_MAX_BYTES = 32 * 1024 * 1024
const DEFAULT_BACKLOG_MAX_BYTES = 128 * 1024 * 1024
const DEFAULT_READ_BUFFER_BYTES = 64 * 1024
const DEFAULT_MAX_LARGE_FRAME_BYTES = 128 * 1024 * 1024
/** Idle connections may be closed late by a twelfth of the idle time. */
const SWEEPS_PER_IDLE_TIME = 12
const MAX_SKIPPED_IDS = 1_000

export class RemotingListener {
  readonly turn: Turn
  readonly connections: ReadonlySet<Connection>

  readonly #connections = new Set<Connection>()
  readonly #options: RemotingListenerOptions
  readonly #handlers: ConnectionHandlers
  readonly #context: ConnectionContext & { readonly memory: ThreadMemory }
  readonly #log: NetworkLog
  readonly #ownCapacity: number
  /** One for each port, the first of them for `port`. */
  readonly #servers: Server[] = []
  #sweeper: NodeJS.Timeout | undefined
  #nextId: number
  #rejecting = false
  #port = 0
  #reservedFiles = 0
  #onEmpty: (() => void) | undefined

  constructor(handlers: ConnectionHandlers, options: RemotingListenerOptions) {
    this.#handlers = handlers
    this.#options = options
    this.#log = options.log ?? silentLog
    this.#ownCapacity = connectionsWithin(options)
    const lines = connectionLogLimiter(this.#log)
    this.#nextId = options.connectionIds?.first ?? 1
    this.connections = this.#connections
    this.turn = options.turn ?? new Turn()
    this.#context = {
      turn: this.turn,
      tls: makeAcceptor(options, this.#log, handlers.onHttp2 !== undefined),
      balancers: options.tls?.loadBalancers && loadBalancers(options.tls.loadBalancers),
      lines,
      guard: new Guard(eventLogOf(this.#log), { onContained: options.onContained }),
      sweep: { count: 0 },
      buffers: CAN_SHARE_READ_BUFFER
        ? new ReadBuffers(options.readBufferBytes ?? DEFAULT_READ_BUFFER_BYTES)
        : undefined,
      memory: options.memory ?? ownMemory(options),
      limits: {
        outboxHighWaterBytes: options.outboxHighWaterBytes ?? DEFAULT_OUTBOX_HIGH_WATER_BYTES,
        outboxMaxBytes: options.outboxMaxBytes ?? DEFAULT_OUTBOX_MAX_BYTES,
        backlogMaxBytes: options.backlogMaxBytes ?? DEFAULT_BACKLOG_MAX_BYTES,
        readBufferBytes: options.readBufferBytes ?? DEFAULT_READ_BUFFER_BYTES,
      },
      handlers: {
        onFrame: (connection, buffer, start, end) =>
          handlers.onFrame(connection, buffer, start, end),
        ...(handlers.onFrames !== undefined && {
          onFrames: (connection, buffer, start, end) =>
            handlers.onFrames!(connection, buffer, start, end),
        }),
        ...(handlers.onHttp2 !== undefined && {
          onHttp2: (connection) => handlers.onHttp2!(connection),
        }),
        isUrgent: (header) => handlers.isUrgent?.(header) === true,
        onOpen: (connection) => handlers.onOpen?.(connection),
        onClose: (connection, reason) => this.#onClose(connection, reason),
      },
    }
  }

  get #maxConnections(): number {
    const { files, connectionIds } = this.#options
    return files ? Math.floor(files.capacity / (connectionIds?.step ?? 1)) : this.#ownCapacity
  }

  /** The bound port; 0 until `listen` has resolved. */
  get port(): number {
    return this.#port
  }

  /** Resolves when clients can connect. @throws LedgerError PORT_BUSY, BAD_CONFIG */
  async listen(): Promise<void> {
    this.#port = await this.#open(this.#options)
    this.#warnOfFewFiles()
    const idleMs = this.#options.idleMs ?? BROKER_IDLE_MS
    this.#sweeper = setInterval(() => this.#sweep(), Math.max(1, idleMs / SWEEPS_PER_IDLE_TIME))
    this.#sweeper.unref()
  }

  /** Takes connections on another port as well, after `listen`. @throws as `listen` */
  async listenAlso(port: number): Promise<void> {
    await this.#open({ ...this.#options, port })
  }

  /** Serves an unread connection to the group address. Undefined: there is no capacity for it. */
  adopt(accepted: Socket): Connection | undefined {
    return this.#accept(accepted, true)
  }

  /** Followers may forward connections to this listener's ports. */
  acceptForwarded(gate: ForwardedGate): void {
    this.#context.forwarded = gate
  }

  /** Offers `borrow` the new HTTP/2 connections to this listener's ports, after `acceptForwarded`. */
  lendHttp2(borrow: (lent: LentSocket) => boolean): void {
    this.#context.borrowHttp2 = borrow
  }

  /** While true, every connection that speaks HTTP/2 is reset. */
  rejectHttp2(rejects: boolean): void {
    this.#context.rejectsHttp2 = rejects
    if (!rejects) return
    for (const connection of this.#connections) if (connection.isHttp2) connection.reset(NO_HTTP2)
  }

  /** Counts sockets of others against `maxConnections`. False: there is no capacity for them. */
  reserveFiles(count: number): boolean {
    if (!this.#ensureCapacity(count)) return false
    this.#reservedFiles += count
    this.#options.files?.addConnections(count)
    return true
  }

  releaseFiles(count: number): void {
    this.#reservedFiles -= count
    this.#options.files?.addConnections(-count)
  }

  /** Once for all listeners that share the clients. */
  #warnOfFewFiles(): void {
    const { maxConnections = MAX_CONNECTIONS, connectionIds } = this.#options
    const clients = this.#maxConnections * (connectionIds?.step ?? 1)
    if (clients >= Math.min(maxConnections, MANY_CONNECTIONS)) return
    if (connectionIds !== undefined && connectionIds.first !== connectionIds.step) return
    logEvent(
      this.#log,
      `the open file limit of ${limitOf(this.#options)} allows at most ${clients} clients; raise it with LimitNOFILE= in a systemd unit, --ulimit nofile= for a container, or ulimit -n in a shell`,
      'network.file_limit_low',
      { maxConnections: clients },
    )
  }

  async #open(address: ListenAddress): Promise<number> {
    const server = createServer({ pauseOnConnect: true, noDelay: true }, (socket) =>
      this.#accept(socket),
    )
    const port = await listenOn(server, address)
    server.on('error', (error) =>
      logEvent(
        this.#log,
        `accepting a connection failed: ${error.message}`,
        'network.accept_failed',
        { port },
      ),
    )
    this.#servers.push(server)
    return port
  }

  /**
   * Closes the ports and, after sending their last responses, all connections. Resolves when all
   * are closed.
   */
  async close(): Promise<void> {
    clearInterval(this.#sweeper)

    this.#context.lines.close()
    this.#context.tls?.close()
    const serversClosed = this.#servers.map(
      (server) => new Promise<void>((resolve) => server.close(() => resolve())),
    )
    const connectionsClosed = new Promise<void>((resolve) => {
      if (this.#connections.size === 0) resolve()
      else this.#onEmpty = resolve
    })
    for (const connection of this.#connections)
      connection.closeAfterSend('the server is shutting down')
    await Promise.all([...serversClosed, connectionsClosed])
  }

  #ensureCapacity(files: number): boolean {
    while (
      this.#connections.size + this.#reservedFiles + files > this.#maxConnections ||
      files > (this.#options.files?.freeFiles ?? files)
    ) {
      if (this.#endSilent()) continue
      if (!this.#rejecting) {
        logEvent(
          this.#log,
          `rejecting new connections: the limit of ${this.#maxConnections} is reached`,
          'network.connection_limit',
          { port: this.#port, maxConnections: this.#maxConnections },
        )
      }
      this.#rejecting = true
      return false
    }
    this.#rejecting = false
    return true
  }

  #accept(accepted: Socket, isForGroup = false): Connection | undefined {
    if (!this.#ensureCapacity(1)) {
      accepted.destroy()
      return undefined
    }
    const connection = new Connection(this.#takeId(), this.#context)
    connection.isForGroup = isForGroup
    this.#connections.add(connection)
    this.#options.files?.addConnections(1)
    connection.attach(readAccepted(accepted, connection))
    return connection
  }

  /** Skips ids under which the budget counts another client, whose bytes would delay this one. */
  #takeId(): number {
    const { budget } = this.#context.memory
    const step = this.#options.connectionIds?.step ?? 1
    let id = this.#nextId
    for (let skipped = 0; skipped < MAX_SKIPPED_IDS && budget.isIdTaken(id); skipped++) id += step
    this.#nextId = id + step
    budget.countConnection(id, 1)
    return id
  }

  /** Closes the oldest connection that has sent no frame; false if there is none. */
  #endSilent(): boolean {
    for (const connection of this.#connections) {
      if (connection.hasSpoken) continue
      // Its socket closes later, maybe after others were accepted.
      this.#forget(connection)
      connection.close('it sent nothing and was evicted for a new connection')
      return true
    }
    return false
  }

  #forget(connection: Connection): void {
    if (this.#connections.delete(connection)) this.#options.files?.addConnections(-1)
  }

  #onClose(connection: Connection, reason: string): void {
    this.#forget(connection)
    this.#context.memory.budget.countConnection(connection.id, -1)
    // It only resolves a promise, so it may come first. The handler may throw.
    if (this.#connections.size === 0) this.#onEmpty?.()
    if (connection.opened) this.#handlers.onClose?.(connection, reason)
  }

  #sweep(): void {
    this.#context.sweep.count++
    for (const connection of this.#connections) connection.sweepIdle(SWEEPS_PER_IDLE_TIME)
  }
}

function ownMemory({
  maxLargeFrameBytes = DEFAULT_MAX_LARGE_FRAME_BYTES,
  backlogMaxBytes = DEFAULT_BACKLOG_MAX_BYTES,
}: RemotingListenerOptions): ThreadMemory {
  return ThreadMemory.alone(maxLargeFrameBytes, backlogMaxBytes)
}

function limitOf(options: RemotingListenerOptions): number {
  return options.openFileLimit ?? openFileLimit()
}

/**
 * Each connection is a file descriptor. A process that runs out of them cannot write its own files,
 * so connections are rejected before that. At a very low limit, half are reserved.
 */
function connectionsWithin(options: RemotingListenerOptions): number {
  const { maxConnections = MAX_CONNECTIONS, ownFiles = DEFAULT_OWN_FILES } = options
  const files = limitOf(options)
  const share = connectionsWithinFiles(files, ownFiles) / (options.connectionIds?.step ?? 1)
  return Math.min(maxConnections, Math.floor(share))
}

function makeAcceptor(
  { tls, tlsOptions }: RemotingListenerOptions,
  log: NetworkLog,
  takesHttp2: boolean,
): TlsAcceptor | undefined {
  if (tls === undefined || tls.mode === 'disabled') return undefined
  return new TlsAcceptor(tls, { log, takesHttp2, ...tlsOptions })
}
