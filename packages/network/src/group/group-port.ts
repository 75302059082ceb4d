/**
 * The group address on one socket thread: each connection is served locally, forwarded to the
 * leader, held during an election, or rejected. Without a group address, the gRPC connections to
 * the replica's own port take its place. Invariants: a connection is forwarded at most once; no
 * connection outlasts the leader that it reached by more than the limit of a drain; connections are
 * closed with a reset, because only then does Java 4.x fail its pending requests.
 */

import type { Socket } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import type { Connection, LentSocket } from '../connection.ts'
import type { RemotingListener } from '../listener.ts'
import { reset } from '../reset-on-kill.ts'
import { keptClientOptions } from '../tls/dialing.ts'
import type { TlsClientSettings } from '../tls/settings.ts'
import { awaitCondition } from '../turn-condition.ts'
import {
  ConnectionDrain,
  DRAIN_TIMES,
  type DrainedServer,
  type DrainTimes,
} from './connection-drain.ts'
import { ForwardedConnection, leaveFormerLeader } from './forwarded-connection.ts'
import { type GroupSocketOptions, GroupSockets } from './group-sockets.ts'
import {
  type ConnectionState,
  type GroupRouting,
  portStateOf,
  type Situation,
  verdictOf,
} from './group-states.ts'
import type { RelayWatchers } from './relay-watchers.ts'
import { CONNECTION_HOLD_MS, OWN_PORT_HOLD_MS, SPLICE_MARGIN_MS } from './timetable.ts'

export interface GroupPortOptions extends GroupSocketOptions, DrainedServer {
  /** Followers sign their preambles with it. */
  readonly key: string
  /** This replica's id. */
  readonly selfId: string
  /** Absent: relays are rejected. */
  readonly relays?: RelayWatchers
  /**
   * Treats gRPC connections to the listener's own ports like those to the group address. A client
   * may verify this replica's name, so its TLS ends here. `tls` is for the hop to the leader.
   */
  readonly splicesGrpc?: { readonly tls: TlsClientSettings | undefined } | undefined
  readonly holdMs?: number
  /** The longest that a leader delays the response to a send. Default 0. */
  readonly maxResponseDelayMs?: number
  readonly drainTimes?: DrainTimes
}

const MOVED = 'the leader has changed'
const SPLICEABLE = 'a new connection would be spliced to the leader'
const STOPPING = 'the replica that took this connection is stopping'
const NO_LEADER = 'this replica has no leader'
const CLOSING = 'the server is shutting down'

export class GroupPort {
  readonly #listener: RemotingListener
  readonly #options: GroupPortOptions
  readonly #sockets: GroupSockets
  readonly #forwardedConnections = new Set<ForwardedConnection>()
  /** Those that came to the own port, where this replica can also serve them call by call. */
  readonly #lent = new Map<ForwardedConnection, LentSocket>()
  #routing: GroupRouting = { leaderId: '', leads: false, action: 'hold' }
  /** The last leader that was known. An election may confirm it. */
  #leaderId = ''
  /** The members when this replica last led. */
  #memberIds: readonly string[] | undefined
  /** When a former leader last announced its drain. */
  #announcedMs = Number.NEGATIVE_INFINITY
  #isLeaving = false
  #isClosed = false

  constructor(listener: RemotingListener, options: GroupPortOptions) {
    this.#listener = listener
    this.#options = options
    this.#sockets = new GroupSockets(options, (socket) => this.#accept(socket))
    listener.acceptForwarded({
      key: options.key,
      relays: options.relays,
      isOpen: () => this.#routing.leads && this.#routing.action === 'serve',
      admits: (followerId) => this.#admits(followerId),
    })
    if (options.splicesGrpc === undefined) return
    const { tls } = options.splicesGrpc
    const hop = tls && keptClientOptions(tls)
    listener.lendHttp2((lent) => this.#borrow(lent, hop))
  }

  /** Opens the group address, after the listener's `listen`. @throws LedgerError PORT_BUSY, BAD_CONFIG */
  listen(): Promise<void> {
    return this.#sockets.open()
  }

  route(routing: GroupRouting): void {
    if (this.#isClosed) return
    const { leaderId, leads, action, memberIds = this.#memberIds } = routing
    const hasNewLeader = leaderId !== '' && leaderId !== this.#leaderId
    const removedIds = this.#memberIds?.filter((id) => !memberIds?.includes(id)) ?? []
    this.#routing = routing
    this.#memberIds = memberIds
    if (hasNewLeader) this.#leaderId = leaderId
    if (!this.#isLeaving) this.#sockets.update(leads, leaderId === '' && action === 'hold')
    for (const id of removedIds) this.drainForwardedBy(id)
    this.#steerAll({ ...this.#situation, hasNewLeader })
  }

  /**
   * Before a stop: takes no more connections, and resolves when the clients have left or the
   * time is up. Meanwhile the leader must be asked to `drainForwardedBy` this replica.
   */
  async leave(): Promise<void> {
    this.#isLeaving = true
    this.#sockets.close()
    this.#steerServed(this.#situation)
    const { turn, connections } = this.#listener
    const isEmpty = (): boolean =>
      this.#forwardedConnections.size === 0 && !connections.values().some(isServed)
    await awaitCondition(turn, isEmpty, this.#forwardLimitMs)
  }

  /** Only the leader can do this for a follower or a relay: it sees the requests, even with TLS. */
  drainForwardedBy(id: string): void {
    const situation = this.#situation
    for (const connection of this.#listener.connections) {
      if (connection.forwarderId === id) this.#steer(situation, connection, 'orphaned')
    }
  }

  /** The former leader is alive, and ends the spliced connections, however silent they are. */
  awaitFormerLeader(): void {
    this.#announcedMs = performance.now()
  }

  close(): void {
    this.#isClosed = true
    this.#sockets.close()
    this.#steerAll(this.#situation)
  }

  get #situation(): Situation {
    const state = this.#isClosed ? 'closed' : portStateOf(this.#routing)
    return { state, isLeaving: this.#isLeaving, hasNewLeader: false }
  }

  /**
   * A removed replica splices until it learns of its removal, and nobody would drain those
   * connections. A live migration names no id.
   */
  #admits(followerId: string): boolean {
    this.#onSpliced()
    return followerId === '' || this.#memberIds?.includes(followerId) !== false
  }

  #accept(socket: Socket): void {
    const verdict = verdictOf(this.#situation, 'waiting')
    if (verdict === 'serve') {
      this.#adopt(socket)
    } else if (verdict === 'reset' || !this.#reserveFiles()) {
      reset(socket.on('error', () => {}))
    } else {
      const holdMs = this.#options.holdMs ?? CONNECTION_HOLD_MS
      const splice = new ForwardedConnection(socket, { holdMs, onEnd: this.#forget })
      this.#forwardedConnections.add(splice)
      this.#forward(splice)
    }
  }

  /** Java shuffles the replicas of a route, and a forwarded call takes no fast path. */
  #borrow(lent: LentSocket, tls: (() => ConnectionOptions) | undefined): boolean {
    const { socket, client, first } = lent
    const verdict = verdictOf(this.#situation, 'newGrpc')
    if (verdict === 'reset') {
      reset(socket)
      return true
    }
    if (verdict === 'serve' || !this.#listener.reserveFiles(1)) return false
    const splice = new ForwardedConnection(socket, {
      holdMs: this.#options.holdMs ?? OWN_PORT_HOLD_MS,
      origin: { ...client, tls },
      first,
      onEnd: this.#forget,
      onOverdue: this.#serve,
    })
    this.#lent.set(splice, lent)
    this.#forwardedConnections.add(splice)
    this.#forward(splice)
    return true
  }

  readonly #serve = (splice: ForwardedConnection): void => {
    const lent = this.#lent.get(splice)
    this.#forget(splice)
    const socket = splice.release()
    if (lent === undefined) this.#adopt(socket)
    else lent.takeBack()
  }

  /**
   * A replica that was removed or is stopping serves the first requests, and then drains. The first
   * send may be the repetition that another drain has asked for, and Java repeats a send only once.
   */
  #adopt(socket: Socket): void {
    const situation = this.#situation
    const connection = this.#listener.adopt(socket)
    if (connection === undefined || verdictOf(situation, 'served') !== 'drain') return
    const drain = (): void => {
      if (!connection.closed) this.#steer(situation, connection, 'served')
    }
    setTimeout(drain, (this.#options.drainTimes ?? DRAIN_TIMES).settleMs).unref()
  }

  /** A replica that is elected while it stops gets connections again. */
  #onSpliced(): void {
    if (!this.#isLeaving) return
    this.#listener.turn.afterNext(this.#steerNewlyServed)
    this.#listener.turn.schedule()
  }

  readonly #steerNewlyServed = (): void => this.#steerServed(this.#situation)

  /** At the limit, the oldest silent connection gives way, as on the listener's own port. */
  #reserveFiles(): boolean {
    if (this.#listener.reserveFiles(2)) return true
    for (const splice of this.#forwardedConnections) {
      if (!splice.isSilent) continue
      this.#forget(splice)
      splice.reset()
      return this.#listener.reserveFiles(2)
    }
    return false
  }

  #forward(splice: ForwardedConnection): void {
    const { action } = this.#routing
    const forwarderId = this.#options.selfId
    splice.forwardTo(typeof action === 'string' ? undefined : { ...action, forwarderId })
  }

  /** The listener counts a lent socket itself. */
  readonly #forget = (splice: ForwardedConnection): void => {
    const files = this.#lent.delete(splice) ? 1 : 2
    if (this.#forwardedConnections.delete(splice)) this.#listener.releaseFiles(files)
    if (this.#isLeaving) this.#listener.turn.schedule()
  }

  get #forwardLimitMs(): number {
    return (this.#options.drainTimes ?? DRAIN_TIMES).limitMs + SPLICE_MARGIN_MS
  }

  /** In this order, because a held connection that is served now has no former leader. */
  #steerAll(situation: Situation): void {
    this.#steerServed(situation)
    for (const splice of this.#forwardedConnections) {
      const verdict = verdictOf(situation, splice.isSpliced ? 'spliced' : 'waiting')
      if (verdict === 'serve') this.#serve(splice)
      else if (verdict === 'splice' || verdict === 'hold') this.#forward(splice)
      else if (verdict === 'reset') {
        this.#forget(splice)
        splice.reset()
      }
    }
    if (verdictOf(situation, 'spliced') !== 'drain') return
    const limitMs = this.#forwardLimitMs
    // The leader of a removed replica is alive, and drains them.
    const isAlive = (): boolean =>
      situation.state === 'removed' || performance.now() - this.#announcedMs < limitMs
    leaveFormerLeader(this.#forwardedConnections, limitMs, isAlive)
  }

  #steerServed(situation: Situation): void {
    const splicesGrpc = this.#options.splicesGrpc !== undefined
    for (const connection of this.#listener.connections) {
      if (isServed(connection)) this.#steer(situation, connection, 'served')
      else if (splicesGrpc && connection.isHttp2 && !connection.isForGroup) {
        this.#steer(situation, connection, 'servedGrpc')
      }
    }
  }

  /** Until a drain ends, a former leader forwards the requests like any follower. */
  #steer(situation: Situation, connection: Connection, state: ConnectionState): void {
    const verdict = verdictOf(situation, state)
    if (verdict === 'reset') connection.reset(reasonOf(situation, state))
    if (verdict !== 'drain' || connection.isObserved) return
    const { drainTimes = DRAIN_TIMES, maxResponseDelayMs: delayMs = 0 } = this.#options
    const times = { ...drainTimes, delayMs, keepsDelaying: state === 'orphaned' }
    new ConnectionDrain(connection, reasonOf(situation, state), times, this.#options)
  }
}

/** A relay moves its remoting connections itself, and a drain would only disturb their clients. */
function isServed({ isForGroup, isMovedByRelay }: Connection): boolean {
  return isForGroup && !isMovedByRelay
}

/** Why a connection is drained or reset. */
function reasonOf({ state, hasNewLeader }: Situation, connection: ConnectionState): string {
  if (connection === 'servedGrpc') return SPLICEABLE
  if (connection === 'orphaned') return STOPPING
  if (state === 'closed') return CLOSING
  if (state === 'leaderless') return NO_LEADER
  return hasNewLeader ? MOVED : STOPPING
}
