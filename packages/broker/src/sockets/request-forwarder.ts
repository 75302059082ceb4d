/**
 * Forwards leader-only requests to the leader: clients keep a stale route for up to 30 s (the Java
 * client's default), and would fail until then. Runs in each thread with client sockets.
 * Invariants: a request is forwarded at most twice, so it cannot loop; while there is no connection
 * to the leader, it waits in its socket for a bounded time; the client gets the leader's response,
 * or an error stating that the request may or may not take effect.
 */

import type { Reservations } from '@ringledger/network'
import { SEND_HOLD_MS } from '@ringledger/network'
import {
  type CommandInit,
  decodeCommand,
  encodeCommand,
  isOneway,
  type RemotingCommand,
  ResponseCode,
} from '@ringledger/protocol'
import {
  type ForwardedKinds,
  ignoresFailure,
  isForwardedByLeader,
  isLongPoll,
  mayForward,
  needsLeader,
  shouldForward,
} from '../shared/leader-requests.ts'
import type { ClientConnection } from './client-connection.ts'
import { ForwardingCapacity, MAX_SMALL_REQUEST_BYTES } from './forwarding-capacity.ts'
import type { ForwardingLink, LinkSecurity } from './forwarding-link.ts'
import { LeaderConnection } from './leader-connection.ts'

export interface RequestForwarderDependencies extends LinkSecurity {
  readonly connections: ReadonlyMap<number, ClientConnection>
  /** Counts the requests that wait for the leader. */
  readonly memory: Pick<Reservations, 'add'>
  /** How long requests wait for a connection to the leader. */
  readonly leaderLimitMs?: number
  /** Call it when requests that wait may be offered again. */
  touch(): void
}

const RECONNECT_MS = 20
/** Further long polls need capacity, like other requests. */
const MAX_POLLS = 50_000

/** The outcome of offering a request. */
export const ForwardResult = {
  YES: 0,
  /** This replica must handle it. */
  NO: 1,
  /** The leader is not reached yet, or too many requests wait for it. */
  LATER: 2,
} as const
export type ForwardResult = (typeof ForwardResult)[keyof typeof ForwardResult]

export class RequestForwarder {
  readonly #dependencies: RequestForwarderDependencies
  #address = ''
  #forwarded: ForwardedKinds = 'all'
  /** Opened for the first request. */
  #leader: LeaderConnection | undefined
  /** Includes those to former leaders, which may still hold long polls. */
  readonly #open = new Set<LeaderConnection>()
  #isClosed = false
  #reconnects: NodeJS.Timeout | undefined
  /** Runs while requests wait for a connection. */
  #limit: NodeJS.Timeout | undefined
  /** The leader was not reached in time: this replica handles requests until it is. */
  #gaveUp = false
  readonly #capacity: ForwardingCapacity
  /** A request has found no capacity, and none was freed since. */
  #isFull = false
  #polls = 0
  #onIdle: () => void = () => {}

  constructor(dependencies: RequestForwarderDependencies) {
    this.#dependencies = dependencies
    this.#capacity = new ForwardingCapacity(dependencies.memory)
  }

  /** The leader's client address, `host:port`; empty: forward nothing. */
  setLeader(address: string, forwarded: ForwardedKinds): void {
    // A connection that was opened after `close` would keep the thread from exiting.
    if (this.#isClosed) return
    if (address !== this.#address) {
      this.#leader?.retire()
      this.#leader = undefined
      clearTimeout(this.#reconnects)
      this.#reconnects = undefined
      this.#endWait()
    }
    this.#address = address
    this.#forwarded = forwarded
  }

  /** Whether a replica in this role forwards any requests. */
  appliesTo(leads: boolean): boolean {
    return this.#address !== '' && leads === isForwardedByLeader(this.#forwarded)
  }

  /** No forwarded request waits for its response, apart from long polls. */
  get isIdle(): boolean {
    return this.#capacity.isEmpty
  }

  /** Long polls do not count. */
  forwardsFor(connectionId: number): boolean {
    return this.#capacity.has(connectionId)
  }

  /** This replica is a leader that forwards all sends to another broker group. */
  get forwardsAllSends(): boolean {
    return this.#address !== '' && this.#forwarded === 'sends and members'
  }

  take(connection: ClientConnection, frame: Buffer, start: number, end: number): ForwardResult {
    if (this.#address === '') return ForwardResult.NO
    const command = readForLeader(frame, start, end)
    if (command === undefined || !shouldForward(command, this.#forwarded)) return ForwardResult.NO
    const leader = this.#leader
    if (leader?.main.connected !== true) {
      this.#connect()
      return this.#gaveUp ? ForwardResult.NO : ForwardResult.LATER
    }
    const sizeBytes = end - start
    if (isLongPoll(command) && this.#polls < MAX_POLLS && sizeBytes <= MAX_SMALL_REQUEST_BYTES) {
      this.#poll(leader, command, connection)
      return ForwardResult.YES
    }
    const link = leader.linkFor(connection.id, command, sizeBytes)
    if (link === undefined || !this.#capacity.take(connection.id, sizeBytes)) {
      this.#isFull = true
      return ForwardResult.LATER
    }
    leader.begin(connection.id, command, link)
    void forward(link, command, connection.remoteAddress).then((response) => {
      this.#capacity.release(connection.id, sizeBytes)
      this.#isFull = false
      leader.end(connection.id, command)
      if (response !== undefined) this.#respond(connection.id, command, response)
      this.#dependencies.touch()
      if (this.#capacity.isEmpty) this.#onIdle()
    })
    return ForwardResult.YES
  }

  #poll(leader: LeaderConnection, command: RemotingCommand, connection: ClientConnection): void {
    this.#polls++
    leader.begin(connection.id, command, leader.main)
    void forward(leader.main, command, connection.remoteAddress).then((response) => {
      this.#polls--
      leader.end(connection.id, command)
      if (response !== undefined) this.#respond(connection.id, command, response)
      this.#dependencies.touch()
    })
  }

  /** True if requests that had to wait should be offered again. */
  canRetry(): boolean {
    if (this.#address === '' || this.#gaveUp) return true
    // After a leader change, the next request opens the connection.
    if (this.#leader === undefined) return this.#reconnects === undefined
    return this.#leader.main.connected && !this.#isFull
  }

  /** Starts to connect, unless that is in progress. */
  #connect(): void {
    if (!this.#gaveUp) this.#limit ??= setTimeout(() => this.#giveUp(), this.#limitMs).unref()
    if (this.#leader !== undefined || this.#reconnects !== undefined) return
    const { connections } = this.#dependencies
    const leader: LeaderConnection = new LeaderConnection(this.#address, this.#dependencies, {
      onDrain: () => {
        this.#isFull = false
        this.#dependencies.touch()
      },
      onClose: () => this.#onEnd(leader),
      onCommand: (command) => {
        for (const client of connections.values()) client.onLeaderRequest?.(command)
      },
    })
    this.#leader = leader
    this.#open.add(leader)
    leader.main.connect([this.#address]).then(
      () => {
        if (leader !== this.#leader) return
        this.#isFull = false
        this.#endWait()
        this.#dependencies.touch()
      },
      () => this.#onEnd(leader),
    )
  }

  get #limitMs(): number {
    return this.#dependencies.leaderLimitMs ?? SEND_HOLD_MS
  }

  #onEnd(leader: LeaderConnection): void {
    this.#open.delete(leader)
    leader.retire()
    if (leader !== this.#leader) return
    this.#leader = undefined
    // If the leader has died, the broker group soon elects another one.
    this.#reconnects = setTimeout(() => {
      this.#reconnects = undefined
      if (this.#limit !== undefined) this.#connect()
    }, RECONNECT_MS).unref()
  }

  #giveUp(): void {
    this.#limit = undefined
    this.#gaveUp = true
    this.#dependencies.touch()
  }

  #endWait(): void {
    clearTimeout(this.#limit)
    this.#limit = undefined
    this.#gaveUp = false
  }

  /**
   * Stops forwarding. Resolves when all forwarded requests except long polls have their responses.
   */
  async close(): Promise<void> {
    this.setLeader('', 'all')
    this.#isClosed = true
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve
      if (this.#capacity.isEmpty) resolve()
    })
    await Promise.all([...this.#open].map((leader) => leader.close()))
  }

  #respond(connectionId: number, command: RemotingCommand, response: Response): void {
    const connection = this.#dependencies.connections.get(connectionId)
    const { code, remark, ext, body } = response
    if (code !== ResponseCode.SUCCESS && ignoresFailure(command)) return
    const { opaque } = command
    try {
      connection?.outbox.write(encodeCommand({ code, remark, ext, body, opaque, flag: 1 }))
    } catch (error) {
      connection?.fail(error)
    }
  }
}

type Response = Pick<CommandInit, 'code' | 'remark' | 'ext' | 'body'>

const OUTCOME_UNKNOWN: Response = {
  code: ResponseCode.SYSTEM_ERROR,
  remark: 'the leader did not respond to the forwarded request; it may or may not take effect',
}

/** The client polls again, and finds the next leader. */
const EMPTY_POLL: Response = {
  code: ResponseCode.POLLING_TIMEOUT,
  remark: 'the leader is unreachable',
}

/** Returns the response for the client, unless the request is one-way. */
async function forward(
  link: ForwardingLink,
  command: RemotingCommand,
  from: string,
): Promise<Response | undefined> {
  const isPoll = isLongPoll(command)
  try {
    if (!isOneway(command)) return await link.request(command, from)
    link.oneway(command, from)
    return undefined
  } catch {
    if (isOneway(command)) return undefined
    return isPoll ? EMPTY_POLL : OUTCOME_UNKNOWN
  }
}

/** Whether the request in the frame is one that only the leader can do. */
export function isForLeader(frame: Buffer, start: number, end: number): boolean {
  try {
    return needsLeader(decodeCommand(frame.subarray(start, end)).code)
  } catch {
    return false
  }
}

/**
 * The request, whose body is valid only as long as the frame; undefined if it is not for the
 * leader, or must stay here.
 */
function readForLeader(frame: Buffer, start: number, end: number): RemotingCommand | undefined {
  try {
    const command = decodeCommand(frame.subarray(start, end))
    return needsLeader(command.code) && mayForward(command) ? command : undefined
  } catch {
    return undefined
  }
}
