/**
 * The gRPC client sessions of one thread, by user and client id: behind a load balancer, one
 * client's calls arrive on any connection, and at other threads and replicas too. Invariant: a
 * client's messages stay invisible while it is known or likely to be alive, and no longer.
 */

import { randomUUID } from 'node:crypto'
import { LIMITS } from '@ringledger/base'
import type { Call } from '@ringledger/grpc'
import { framed } from '@ringledger/grpc'
import { type RemotingCommand, RequestCode } from '@ringledger/protocol'
import type { AdoptedMessage, ReceivedMessages } from '../../shared/grpc/call-header.ts'
import type { ClientHeaders } from './client-headers.ts'
import {
  type Delivery,
  type DeliveryPath,
  type LeaseChange,
  type OnRenewed,
  RETURN_MS,
  Renewals,
} from './renewals.ts'

/** A connection. It stays usable for `changeTime` while a session is attached to it. */
export interface SessionConnection {
  readonly sessions: Set<ClientSession>
  readonly deliveries: Map<number, Delivery>
  readonly isClosed: boolean
  /** This replica has ended it or asked the client to leave, so its end says nothing of the client. */
  readonly isCutOff: boolean
  /** The follower or relay through which it comes; empty if there is none. */
  readonly forwarderId: string
  /** No load balancer spreads its calls, and a client that lives on has no reason to close it. */
  readonly endsAtClient: boolean
  /** Sends the request on behalf of the client whose call had these headers. */
  changeTime(client: ClientHeaders, request: Buffer, onDone: OnRenewed, change?: LeaseChange): void
  /** See `DeliveryPath`. */
  afterRead(callId: number, onRead: () => void): boolean
  /** Calls back if the connection is open, but does not respond. */
  probe(client: ClientHeaders, onSilent: () => void): void
  onDetached(): void
}

/**
 * The C++ client shuts down without a notification and keeps its connection open. It only closes
 * its telemetry stream and stops calling. Other clients that lose that stream poll at once.
 */
const SILENT_MS = 500
/** Behind a load balancer, which gives this thread only some of the client's calls. */
const BALANCED_SILENT_MS = 120_000
/**
 * The crash of a follower or a relay closes its connections, as the exit of their clients would.
 * The end of its own link, which tells the two apart, is reported within this time.
 */
const FORWARDER_MS = 900
const LOSS_KEPT_MS = 10_000
const MAX_SESSIONS = LIMITS.grpcClients.capacity

export class ClientSessions {
  /** Unique among all threads with clients, also across brokers. */
  readonly threadName: string = randomUUID()
  readonly #sessions = new Map<string, ClientSession>()
  /** By forwarder id: when its own link last ended. */
  readonly #lostAtMs = new Map<string, number>()
  /** The replica is stopping, and could not renew further messages. */
  isStopping = false

  get size(): number {
    return this.#sessions.size
  }

  onForwarderLost(id: string): void {
    const nowMs = performance.now()
    for (const [other, atMs] of this.#lostAtMs) {
      if (nowMs - atMs > LOSS_KEPT_MS) this.#lostAtMs.delete(other)
    }
    this.#lostAtMs.set(id, nowMs)
  }

  find({ key }: ClientHeaders): ClientSession | undefined {
    return this.#sessions.get(key)
  }

  /** Only for a call whose signature the broker thread has accepted. Undefined: no capacity. */
  obtain({ key, fields }: ClientHeaders): ClientSession | undefined {
    const known = this.#sessions.get(key)
    if (known !== undefined || this.#sessions.size >= MAX_SESSIONS) return known
    const session = new ClientSession(fields.clientId ?? '', this.#lostAtMs, () =>
      this.#sessions.delete(key),
    )
    this.#sessions.set(key, session)
    return session
  }

  /** Delivers a broker's command to a client, on the connection `only` or on any. */
  tell({ code, ext, body }: RemotingCommand, only?: SessionConnection): void {
    const { clientKey, clientId, liteTopic = '' } = ext
    if (code === RequestCode.GRPC_CALL) this.#sessions.get(clientKey ?? '')?.write(body, only)
    if (code !== RequestCode.NOTIFY_UNSUBSCRIBE_LITE) return
    for (const session of only?.sessions ?? this.#sessions.values()) {
      if (session.id !== clientId) continue
      session.write(
        framed('TelemetryCommand', { notifyUnsubscribeLiteCommand: { liteTopic } }),
        only,
      )
    }
  }
}

export class ClientSession {
  readonly id: string
  readonly #lostAtMs: ReadonlyMap<string, number>
  readonly #onEnded: () => void
  readonly #telemetry = new Map<SessionConnection, Call>()
  /** Only of clients that have received messages. */
  #renewals: Renewals | undefined
  /** Of its last receive or adoption. Renewals have its address. */
  #carrier: SessionConnection | undefined
  /** Of its last call there. Renewals have its signature. */
  #client: ClientHeaders | undefined
  /** The carrier has had its telemetry too, so the end of that connection is the client's. */
  #isDirect = false
  /** Runs while it has no telemetry stream here. */
  #silence: NodeJS.Timeout | undefined
  #silentMs = 0

  constructor(id: string, lostAtMs: ReadonlyMap<string, number>, onEnded: () => void) {
    this.id = id
    this.#lostAtMs = lostAtMs
    this.#onEnded = onEnded
  }

  write(command: Buffer, on: SessionConnection | undefined): void {
    const call = on === undefined ? this.#telemetry.values().next().value : this.#telemetry.get(on)
    call?.write(command)
  }

  onTelemetry(connection: SessionConnection, call: Call): void {
    this.#telemetry.set(connection, call)
    connection.sessions.add(this)
    this.#watch(0)
  }

  /** False: this is not its stream. */
  onTelemetryEnd(connection: SessionConnection, call: Call): boolean {
    if (this.#telemetry.get(connection) !== call) return false
    this.#telemetry.delete(connection)
    if (connection !== this.#carrier) connection.sessions.delete(this)
    this.#watch(this.#isDirect && !connection.isCutOff ? SILENT_MS : BALANCED_SILENT_MS)
    return true
  }

  /** A client that is shutting down may still acknowledge messages, but it does not poll. */
  onCall(isPoll: boolean): void {
    if (this.#silence !== undefined) this.#watch(isPoll ? BALANCED_SILENT_MS : this.#silentMs)
  }

  /** Another call has got its response. After a failover, the telemetry may follow the receive. */
  onServed(connection: SessionConnection, client: ClientHeaders): void {
    if (connection === this.#carrier) {
      this.#isDirect ||= this.#telemetry.has(connection)
      this.#client = client
    }
    this.onCall(false)
  }

  hasTelemetryOn(connection: SessionConnection): boolean {
    return this.#telemetry.has(connection)
  }

  onReceived(
    connection: SessionConnection,
    client: ClientHeaders,
    received: ReceivedMessages,
    callId: number,
  ): void {
    const renewals = this.#carry(connection, client)
    const probe = this.#probeOf(connection, client)
    const afterRead = (onRead: () => void): boolean => connection.afterRead(callId, onRead)
    renewals.add(received, { callId, deliveries: connection.deliveries, probe, afterRead })
  }

  /** The client has these messages from another connection, whose replica may be gone. */
  onAdopted(
    connection: SessionConnection,
    client: ClientHeaders,
    messages: readonly AdoptedMessage[],
  ): void {
    this.#carry(connection, client).adopt(messages, this.#probeOf(connection, client))
  }

  #carry(connection: SessionConnection, client: ClientHeaders): Renewals {
    const last = this.#carrier
    this.#isDirect = this.#telemetry.has(connection) || (this.#isDirect && connection === last)
    this.#carrier = connection
    this.#client = client
    connection.sessions.add(this)
    if (last !== undefined && last !== connection) this.#detach(last)
    this.#renewals ??= new Renewals({
      nowMs: () => performance.now(),
      changeTime: (request, onDone, change) =>
        this.#carrier?.changeTime(this.#client as ClientHeaders, request, onDone, change),
    })
    if (this.#silence === undefined || last !== connection) this.#watch(BALANCED_SILENT_MS)
    return this.#renewals
  }

  #probeOf(connection: SessionConnection, client: ClientHeaders): DeliveryPath['probe'] {
    const wasDirect = this.#isDirect
    return (onSilent, isRead) => {
      if (!connection.isClosed) connection.probe(client, onSilent)
      // The client has moved to another connection, and the response may have died with this one.
      else if (!isRead && (wasDirect || connection.endsAtClient)) onSilent()
    }
  }

  get hasMessages(): boolean {
    return (this.#renewals?.size ?? 0) > 0
  }

  /** The client is done with the message. */
  done(handle: string): void {
    this.#renewals?.done(handle)
  }

  onClosed(connection: SessionConnection): void {
    if (connection !== this.#carrier) return
    // Java reopens its telemetry stream a second after a failover, and Python only minutes later.
    const isExit = this.#isDirect || connection.endsAtClient
    if (connection.isCutOff) this.#abandon()
    else if (isExit && connection.forwarderId === '') this.release()
    else if (isExit) this.#awaitForwarder(connection)
  }

  #awaitForwarder(connection: SessionConnection): void {
    const sinceMs = performance.now() - FORWARDER_MS
    this.#watch(BALANCED_SILENT_MS)
    setTimeout(() => {
      if (connection !== this.#carrier) return
      const isLost = (this.#lostAtMs.get(connection.forwarderId) ?? -Infinity) >= sinceMs
      if (isLost) this.#abandon()
      else this.release(RETURN_MS - FORWARDER_MS)
    }, FORWARDER_MS).unref()
  }

  /** Releases its messages for redelivery. Late acknowledgements still count. */
  release(returnMs?: number): void {
    this.#renewals?.close(returnMs)
    this.#endRenewals()
  }

  /** Leaves its messages to the thread at which the client arrives next. */
  #abandon(): void {
    this.#renewals?.abandon()
    this.#endRenewals()
  }

  #endRenewals(): void {
    const carrier = this.#carrier
    this.#renewals = undefined
    this.#carrier = undefined
    this.#isDirect = false
    if (carrier !== undefined) this.#detach(carrier)
    this.#watch(0)
  }

  #detach(connection: SessionConnection): void {
    if (this.#telemetry.has(connection)) return
    connection.sessions.delete(this)
    connection.onDetached()
  }

  /** Without a telemetry stream it expires after `silentMs`, or at once if it received nothing. */
  #watch(silentMs: number): void {
    clearTimeout(this.#silence)
    this.#silence = undefined
    this.#silentMs = silentMs
    if (this.#telemetry.size > 0) return
    if (this.#carrier === undefined) this.#onEnded()
    else this.#silence = setTimeout(() => this.release(), silentMs).unref()
  }
}
