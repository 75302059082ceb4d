/**
 * The gRPC client sessions of one thread, by user and client id: behind a load balancer, one
 * client's calls arrive on any connection, and at other threads and replicas too. Invariant: a
 * client's messages stay invisible while it is known or likely to be alive, and no longer.
 */

import { LIMITS } from '@ringledger/base/internal'
import type { Call } from '@ringledger/grpc'
import { type RemotingCommand, RequestCode } from '@ringledger/protocol'
import type { ReceivedMessages } from '../../shared/grpc/call-header.ts'
import { framed } from '../../shared/grpc/schema.ts'
import type { ClientHeaders } from './client-headers.ts'
import { type Delivery, type OnRenewed, Renewals } from './renewals.ts'

/** A connection. It stays usable for `changeTime` while a session is attached to it. */
export interface SessionConnection {
  readonly sessions: Set<ClientSession>
  readonly deliveries: Map<number, Delivery>
  readonly isClosed: boolean
  /** No load balancer spreads its calls, and a client that lives on has no reason to close it. */
  readonly endsAtClient: boolean
  /** Sends the request on behalf of the client whose call had these headers. */
  changeTime(client: ClientHeaders, request: Buffer, onDone: OnRenewed): void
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
const MAX_SESSIONS = LIMITS.grpcClients.capacity

export class ClientSessions {
  readonly #sessions = new Map<string, ClientSession>()

  get size(): number {
    return this.#sessions.size
  }

  find({ key }: ClientHeaders): ClientSession | undefined {
    return this.#sessions.get(key)
  }

  /** Only for a call whose signature the broker thread has accepted. Undefined: no capacity. */
  obtain({ key, fields }: ClientHeaders): ClientSession | undefined {
    const known = this.#sessions.get(key)
    if (known !== undefined || this.#sessions.size >= MAX_SESSIONS) return known
    const session = new ClientSession(fields.clientId ?? '', () => this.#sessions.delete(key))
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
  readonly #onEnded: () => void
  readonly #telemetry = new Map<SessionConnection, Call>()
  /** Only of clients that have received messages. */
  #renewals: Renewals | undefined
  /** Of its last receive. Renewals have its signature, and its address. */
  #carrier: SessionConnection | undefined
  #client: ClientHeaders | undefined
  /** The carrier has had its telemetry too, so the end of that connection is the client's. */
  #isDirect = false
  /** Runs while it has no telemetry stream here. */
  #silence: NodeJS.Timeout | undefined
  #silentMs = 0

  constructor(id: string, onEnded: () => void) {
    this.id = id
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
    this.#watch(this.#isDirect ? SILENT_MS : BALANCED_SILENT_MS)
    return true
  }

  /** A client that is shutting down may still acknowledge messages, but it does not poll. */
  onCall(isPoll: boolean): void {
    if (this.#silence !== undefined) this.#watch(isPoll ? BALANCED_SILENT_MS : this.#silentMs)
  }

  /** Another call has got its response. After a failover, the telemetry may follow the receive. */
  onServed(connection: SessionConnection): void {
    this.#isDirect ||= connection === this.#carrier && this.#telemetry.has(connection)
    this.onCall(false)
  }

  onReceived(
    connection: SessionConnection,
    client: ClientHeaders,
    received: ReceivedMessages,
    callId: number,
  ): void {
    const last = this.#carrier
    this.#isDirect = this.#telemetry.has(connection) || (this.#isDirect && connection === last)
    this.#carrier = connection
    this.#client = client
    connection.sessions.add(this)
    if (last !== undefined && last !== connection) this.#detach(last)
    this.#renewals ??= new Renewals({
      nowMs: () => performance.now(),
      changeTime: (request, onDone) =>
        this.#carrier?.changeTime(this.#client as ClientHeaders, request, onDone),
    })
    const wasDirect = this.#isDirect
    const probe = (onSilent: () => void): void => {
      // The client has moved to another connection, and the response may have died with this one.
      if (connection.isClosed && (wasDirect || connection.endsAtClient)) onSilent()
      else connection.probe(client, onSilent)
    }
    this.#renewals.add(received, { callId, deliveries: connection.deliveries, probe })
    if (this.#silence === undefined) this.#watch(BALANCED_SILENT_MS)
  }

  get hasMessages(): boolean {
    return (this.#renewals?.size ?? 0) > 0
  }

  /** The client is done with the message. */
  done(handle: string): void {
    this.#renewals?.done(handle)
  }

  onClosed(connection: SessionConnection): void {
    // Python reopens its telemetry stream only minutes after a failover.
    if (connection === this.#carrier && (this.#isDirect || connection.endsAtClient)) this.release()
  }

  /** Releases its messages for redelivery. Late acknowledgements still count. */
  release(): void {
    const carrier = this.#carrier
    this.#renewals?.close()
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
