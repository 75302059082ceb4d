/**
 * Forwards leader-only requests to the leader: clients keep a stale route for up to 30 s (the Java
 * client's default), and would fail until then. Runs in each thread with client sockets.
 * Invariants: a request is forwarded at most twice, so it cannot loop; while there is no connection
 * to the leader, it waits in its socket for a bounded time; the client gets the leader's response,
 * or an error stating that the request may or may not take effect.
 */
import { RemotingClient, type TlsClientSettings } from '@ringledger/network'
import {
  type CommandInit,
  type Credentials,
  decodeCommand,
  encodeCommand,
  isOneway,
  type RemotingCommand,
  ResponseCode,
} from '@ringledger/protocol'
import { hostIn, vouchFor } from '../shared/forwarded-address.ts'
import {
  type ForwardedKinds,
  forwardedFlag,
  ignoresFailure,
  isForwardedByLeader,
  isLongPoll,
  mayForward,
  needsLeader,
  shouldForward,
  wasForwarded,
} from '../shared/leader-requests.ts'
import type { ClientConnection } from './client-connection.ts'
import { HOLD_MS } from './send-hold.ts'

export interface RequestForwarderDependencies {
  readonly connections: ReadonlyMap<number, ClientConnection>
  /** With authentication, these credentials sign the client's address for the leader. */
  readonly credentials?: Credentials | undefined
  /** Absent: plaintext. */
  readonly tls?: TlsClientSettings | undefined
  /** How long requests wait for a connection to the leader. */
  readonly leaderLimitMs?: number
  /** Call it when requests that wait may be offered again. */
  touch(): void
}

const MAX_PENDING = 4_096
const MAX_PENDING_BYTES = 32 * 1024 * 1024
const CONNECT_TIMEOUT_MS = 500
const RECONNECT_MS = 20
const RESPONSE_TIMEOUT_MS = 3_000
/** The leader keeps a request for messages for 20 s at most. */
const POLL_TIMEOUT_MS = 20_000 + RESPONSE_TIMEOUT_MS
/** Further long polls count against `MAX_PENDING`. */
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

/** A connection to the leader. */
class LeaderConnection {
  readonly client: RemotingClient
  pending = 0
  retired = false

  constructor(tls: TlsClientSettings | undefined) {
    this.client = new RemotingClient({ connectTimeoutMs: CONNECT_TIMEOUT_MS, tls })
  }

  /** Closes the connection once all requests on it have their responses. */
  retire(): void {
    this.retired = true
    if (this.pending === 0) void this.client.close()
  }

  done(): void {
    this.pending--
    if (this.retired) this.retire()
  }
}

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
  #pending = 0
  #pendingBytes = 0
  #polls = 0
  #onIdle: () => void = () => {}

  constructor(dependencies: RequestForwarderDependencies) {
    this.#dependencies = dependencies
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
    return this.#pending === 0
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
    if (leader?.client.connected !== true) {
      this.#connect()
      return this.#gaveUp ? ForwardResult.NO : ForwardResult.LATER
    }
    if (isLongPoll(command) && this.#polls < MAX_POLLS) {
      this.#poll(leader, command, connection)
      return ForwardResult.YES
    }
    if (!this.#hasCapacity()) return ForwardResult.LATER
    const sizeBytes = end - start
    this.#pending++
    this.#pendingBytes += sizeBytes
    leader.pending++
    void this.#forward(leader, this.#withAddress(command, connection)).then((response) => {
      this.#pending--
      this.#pendingBytes -= sizeBytes
      leader.done()
      if (response !== undefined) this.#respond(connection.id, command, response)
      this.#dependencies.touch()
      if (this.#pending === 0) this.#onIdle()
    })
    return ForwardResult.YES
  }

  #poll(leader: LeaderConnection, command: RemotingCommand, connection: ClientConnection): void {
    this.#polls++
    leader.pending++
    void this.#forward(leader, this.#withAddress(command, connection)).then((response) => {
      this.#polls--
      leader.done()
      if (response !== undefined) this.#respond(connection.id, command, response)
      this.#dependencies.touch()
    })
  }

  /** True if requests that had to wait should be offered again. */
  canRetry(): boolean {
    if (this.#address === '' || this.#gaveUp) return true
    // After a leader change, the next request opens the connection.
    if (this.#leader === undefined) return this.#reconnects === undefined
    return this.#leader.client.connected && this.#hasCapacity()
  }

  #hasCapacity(): boolean {
    return this.#pending < MAX_PENDING && this.#pendingBytes < MAX_PENDING_BYTES
  }

  /** Starts to connect, unless that is in progress. */
  #connect(): void {
    if (!this.#gaveUp) this.#limit ??= setTimeout(() => this.#giveUp(), this.#limitMs).unref()
    if (this.#leader !== undefined || this.#reconnects !== undefined) return
    const leader = new LeaderConnection(this.#dependencies.tls)
    this.#leader = leader
    this.#open.add(leader)
    leader.client.onClose = () => this.#onEnd(leader)
    leader.client.onRequest = (command) => {
      for (const client of this.#dependencies.connections.values())
        client.onLeaderRequest?.(command)
    }
    leader.client.connect(this.#address).then(
      () => {
        if (leader !== this.#leader) return
        this.#endWait()
        this.#dependencies.touch()
      },
      () => this.#onEnd(leader),
    )
  }

  get #limitMs(): number {
    return this.#dependencies.leaderLimitMs ?? HOLD_MS
  }

  #onEnd(leader: LeaderConnection): void {
    this.#open.delete(leader)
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

  /** The first replica that forwards a request vouches for the client's address. */
  #withAddress(command: RemotingCommand, { remoteAddress }: ClientConnection): RemotingCommand {
    const { credentials } = this.#dependencies
    const host = hostIn(remoteAddress)
    if (host === undefined || wasForwarded(command)) return command
    const remark = credentials === undefined ? host : vouchFor(host, command.ext, credentials)
    return { ...command, remark }
  }

  /**
   * Stops forwarding. Resolves when all forwarded requests except long polls have their responses.
   */
  async close(): Promise<void> {
    this.setLeader('', 'all')
    this.#isClosed = true
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve
      if (this.#pending === 0) resolve()
    })
    await Promise.all([...this.#open].map(({ client }) => client.close()))
  }

  /** Returns the response for the client, unless the request is one-way. */
  async #forward(
    leader: LeaderConnection,
    command: RemotingCommand,
  ): Promise<Response | undefined> {
    const { code, ext, body, language, version, remark } = command
    const flag = forwardedFlag(command.flag)
    const request = { code, ext, body, language, version, flag, remark }
    const isPoll = isLongPoll(command)
    const timeoutMs = isPoll ? POLL_TIMEOUT_MS : RESPONSE_TIMEOUT_MS
    try {
      if (!isOneway(command)) return await leader.client.request(request, timeoutMs)
      leader.client.oneway(request)
      return undefined
    } catch {
      if (isOneway(command)) return undefined
      return isPoll ? EMPTY_POLL : OUTCOME_UNKNOWN
    }
  }

  #respond(connectionId: number, command: RemotingCommand, response: Response): void {
    const connection = this.#dependencies.connections.get(connectionId)
    const { code, remark, ext, body } = response
    if (code !== ResponseCode.SUCCESS && ignoresFailure(command)) return
    const { opaque } = command
    connection?.outbox.write(encodeCommand({ code, remark, ext, body, opaque, flag: 1 }))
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

/** Whether the request in the frame is one that only the leader can do. */
export function isForLeader(frame: Buffer, start: number, end: number): boolean {
  try {
    return needsLeader(decodeCommand(frame.subarray(start, end)).code)
  } catch {
    return false
  }
}

/**
 * Copies the request out of the frame; undefined if it is not for the leader, or must stay here.
 */
function readForLeader(frame: Buffer, start: number, end: number): RemotingCommand | undefined {
  try {
    const command = decodeCommand(frame.subarray(start, end))
    if (!needsLeader(command.code) || !mayForward(command)) return undefined
    return { ...command, body: Buffer.from(command.body) }
  } catch {
    return undefined
  }
}
