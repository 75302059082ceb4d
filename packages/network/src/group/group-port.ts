/**
 * The group address on one socket thread: each connection is served locally, forwarded to the
 * leader, held during an election, or rejected. Invariants: a connection is forwarded at most once;
 * no connection outlasts the leader that it reached by more than `FORWARD_DRAIN_MS`;
 * connections are closed with a reset, because only then does Java 4.x fail its pending requests.
 */
import type { Socket } from 'node:net'
import type { Connection } from '../connection.ts'
import type { RemotingListener } from '../listener.ts'
import { reset } from '../reset-on-kill.ts'
import { ForwardedConnection, type ForwardTarget } from './forwarded-connection.ts'
import { type GroupSocketOptions, GroupSockets } from './group-sockets.ts'

/** How a replica routes connections to the group address. */
export interface GroupRouting {
  /** Empty while no leader is known. */
  readonly leaderId: string
  /** This replica is the leader, though it may not serve yet. */
  readonly leads: boolean
  readonly action: 'serve' | 'hold' | 'reject' | ForwardTarget
}

export interface GroupPortOptions extends GroupSocketOptions {
  /** Followers sign their preambles with it. */
  readonly key: string
  /** Whether no request waits for the leader or for its response. */
  isIdle(): boolean
  readonly holdMs?: number
}

/** The Java client's timeout for a send. A connection held for longer has no request left. */
export const HOLD_MS = 3_000
/** After a leadership transfer, a connection is reset between two requests, or after this time. */
const DRAIN_MS = 250
const DRAIN_CHECK_MS = 5
/** A former leader that is alive drains and resets forwarded connections before this. */
const FORWARD_DRAIN_MS = 2 * DRAIN_MS
const MOVED = 'the leader has changed'

export class GroupPort {
  readonly #listener: RemotingListener
  readonly #options: GroupPortOptions
  readonly #sockets: GroupSockets
  readonly #forwardedConnections = new Set<ForwardedConnection>()
  #routing: GroupRouting = { leaderId: '', leads: false, action: 'hold' }
  /** The last leader that was known. An election may confirm it. */
  #leaderId = ''
  #isClosed = false

  constructor(listener: RemotingListener, options: GroupPortOptions) {
    this.#listener = listener
    this.#options = options
    this.#sockets = new GroupSockets(options, (socket) => this.#accept(socket))
    listener.acceptForwarded({
      key: options.key,
      isOpen: () => this.#routing.leads && this.#routing.action === 'serve',
    })
  }

  /** Call it after the listener's `listen`. @throws LedgerError PORT_BUSY, BAD_CONFIG */
  listen(): Promise<void> {
    return this.#sockets.open()
  }

  route(routing: GroupRouting): void {
    if (this.#isClosed) return
    const { leaderId, leads, action } = routing
    this.#routing = routing
    this.#sockets.update(leads, leaderId === '' && action === 'hold')
    if (action === 'reject') this.#resetAll('this replica has no leader')
    if (leaderId !== '' && leaderId !== this.#leaderId) {
      this.#leaderId = leaderId
      this.#drain()
    }
    for (const detour of this.#forwardedConnections) {
      if (detour.isSpliced) continue
      if (action === 'serve') {
        this.#forget(detour)
        this.#listener.adopt(detour.release())
      } else detour.forwardTo(typeof action === 'string' ? undefined : action)
    }
  }

  close(): void {
    this.#isClosed = true
    this.#sockets.close()
    this.#resetAll('the server is shutting down')
  }

  #accept(socket: Socket): void {
    const { action } = this.#routing
    if (action === 'serve') {
      this.#listener.adopt(socket)
    } else if (action === 'reject' || !this.#listener.reserveFiles(2)) {
      reset(socket.on('error', () => {}))
    } else {
      const holdMs = this.#options.holdMs ?? HOLD_MS
      const detour = new ForwardedConnection(socket, holdMs, (ended) => this.#forget(ended))
      this.#forwardedConnections.add(detour)
      if (action !== 'hold') detour.forwardTo(action)
    }
  }

  #forget(detour: ForwardedConnection): void {
    if (this.#forwardedConnections.delete(detour)) this.#listener.releaseFiles(2)
  }

  #served(): Connection[] {
    return [...this.#listener.connections].filter(({ isForGroup }) => isForGroup)
  }

  #resetAll(reason: string): void {
    for (const connection of this.#served()) connection.reset(reason)
    for (const detour of this.#forwardedConnections) {
      this.#forget(detour)
      detour.reset()
    }
  }

  /**
   * Closes the connections to the former leader. Until then it forwards their requests like any
   * follower, so a planned transfer fails a request only if a client never pauses.
   */
  #drain(): void {
    const spliced = [...this.#forwardedConnections].filter(({ isSpliced }) => isSpliced)
    if (spliced.length > 0) {
      setTimeout(() => {
        for (const detour of spliced) detour.reset()
      }, FORWARD_DRAIN_MS).unref()
    }
    const readBytes = new Map(this.#served().map((connection) => [connection, -1]))
    if (readBytes.size === 0) return
    const endMs = performance.now() + DRAIN_MS
    const timer = setInterval(() => {
      const isOver = performance.now() >= endMs
      const isIdle = this.#options.isIdle()
      for (const [connection, before] of readBytes) {
        if (isOver || (isIdle && connection.readBytes === before)) {
          readBytes.delete(connection)
          connection.reset(MOVED)
        } else readBytes.set(connection, connection.readBytes)
      }
      if (readBytes.size === 0) clearInterval(timer)
    }, DRAIN_CHECK_MS).unref()
  }
}
