/**
 * The name server: listens, decodes requests, dispatches them to `handlers/`, and removes expired
 * or disconnected brokers. Invariants: a one-way request gets no response, and no request, however
 * malformed, stops the process.
 */

import type { ConfigOrigin } from '@ringledger/base'
import {
  type Clock,
  connectionsWithinFiles,
  DebugLog,
  defaultValues,
  type EventLog,
  eventLogOf,
  Guard,
  isLogged,
  LedgerError,
  LogRateLimiter,
  type LogSink,
  MAX_CONNECTIONS,
  openFileLimit,
  sinkOf,
  systemClock,
  usageOf,
} from '@ringledger/base'
import {
  type Connection,
  RemotingListener,
  type RemotingListenerOptions,
  type TlsClientSettings,
  type TlsServerSettings,
} from '@ringledger/network'
import {
  type Credentials,
  codesOfKind,
  decodeCommand,
  encodeCommand,
  isOneway,
  isResponse,
  RESPONSE_FLAG,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  requestName,
} from '@ringledger/protocol'
import { BrokerUsers } from './broker-users.ts'
import {
  liveSchema,
  NAME_SERVER_BLACK_LIST,
  type NameServerSettings,
  startSchema,
} from './config.ts'
import type { HandlerContext, Reply } from './handlers/handler.ts'
import { handlers } from './handlers/index.ts'
import { OWN_LANGUAGE } from './handlers/topics.ts'
import { KnownBrokers } from './known-brokers.ts'
import { KvConfig } from './kv.ts'
import { type Log, silentLog } from './log.ts'
import { isTopicName } from './names.ts'
import { DEFAULT_ROUTE_LIMITS, type RouteLimits, Routes } from './routes.ts'
import { SettingsStore } from './settings-store.ts'
import { audienceOf, hasSignature, signatureProblem } from './signatures.ts'
import { SupersededGroups } from './superseded-groups.ts'
import { systemTimers, type Timers } from './timers.ts'
import { WaitingRoutes } from './waiting-routes.ts'

export interface NameServerOptions {
  /** 0 picks any free port. Default 9876. */
  listenPort?: number
  /** Address to listen on. Default: all. */
  host?: string
  /**
   * The file for settings that UPDATE_NAMESRV_CONFIG (318) changes. Without it they are lost when
   * the process exits.
   */
  configStorePath?: string
  /** Settings from the command line, which override the file at the next start too. */
  commandLineKeys?: readonly string[]
  /** The file for the KV configuration. Without it the table is lost when the process exits. */
  kvConfigPath?: string
  settings?: Partial<NameServerSettings>
  /** Further connections are closed at once. Default 100,000. */
  maxConnections?: number
  /** A connection without traffic is closed after this time. Default 120,000. */
  idleTimeoutMs?: number
  limits?: RouteLimits
  /** Absent: all connections use plaintext. */
  tls?: TlsServerSettings
  /** For the brokers, which verify the signatures of their users. Absent: plaintext. */
  brokerTls?: TlsClientSettings | undefined
  /** Only these may change anything, and lists need a user. Absent: everybody may do everything. */
  users?: readonly Credentials[] | undefined
  /** Called after each registration request of a broker, which may have changed the routes. */
  onRegistered?: () => void
  /** A client has asked for an unknown topic. The response waits for a returned promise. */
  onMissingTopic?: (topic: string) => Promise<void> | undefined
  log?: Log
  clock?: Clock
  timers?: Timers
}

export interface RunningNameServer {
  readonly port: number
  /** Stops listening, closes every connection; resolves when the port is free again. */
  close(): Promise<void>
}

/** File descriptors that connections must leave to the process. */
const OWN_FILES = 128
/** Requests are small. */
const READ_BUFFER_BYTES = 4 * 1024
const DEFAULTS = defaultValues(startSchema)
const REGISTRATIONS = codesOfKind('registration')
const NO_BODY = Buffer.alloc(0)

/** Starts a name server. @throws LedgerError PORT_BUSY, or CORRUPT for an invalid KV file. */
export async function runNameServer(options: NameServerOptions = {}): Promise<RunningNameServer> {
  const server = new NameServer(options)
  await server.listen()
  return server
}

class NameServer implements RunningNameServer {
  readonly #log: EventLog
  readonly #debug: DebugLog
  readonly #context: HandlerContext
  readonly #timers: Timers
  readonly #listener: RemotingListener
  readonly #connections = new Map<number, Connection>()
  readonly #waitingRoutes: WaitingRoutes
  readonly #brokerUsers: BrokerUsers
  readonly #onRegistered: (() => void) | undefined
  readonly #onMissingTopic: NameServerOptions['onMissingTopic']
  /** For lines that any client can cause. */
  readonly #lines: LogRateLimiter
  readonly #guard: Guard
  #cancelScan = (): void => {}
  #closing = false

  constructor(options: NameServerOptions) {
    const clock = options.clock ?? systemClock
    const settings = { ...defaultValues<NameServerSettings>(liveSchema), ...options.settings }
    const sink = sinkOf(options.log ?? silentLog)
    // `settings` is changed in place at run time.
    const log: LogSink = (level, line, event) => {
      if (isLogged(level, settings.logLevel)) sink(level, line, event)
    }
    this.#log = eventLogOf(log)
    this.#debug = new DebugLog(sink, () => settings.logLevel === 'debug', clock)
    this.#onRegistered = options.onRegistered
    this.#onMissingTopic = options.onMissingTopic
    this.#timers = options.timers ?? systemTimers
    this.#lines = new LogRateLimiter(this.#log, { clock, usesTimer: true })
    this.#guard = new Guard(this.#log, { clock })
    const kv = KvConfig.open(options.kvConfigPath)
    const { maxConnections = MAX_CONNECTIONS } = options
    const capacity = Math.min(maxConnections, connectionsWithinFiles(openFileLimit(), OWN_FILES))
    this.#context = {
      routes: new Routes(clock, settings, options.limits ?? DEFAULT_ROUTE_LIMITS),
      kv,
      knownBrokers: new KnownBrokers(kv, clock, this.#log),
      superseded: new SupersededGroups(kv, this.#log),
      disconnect: (id, reason) => this.#connections.get(id)?.close(reason),
      settings: new SettingsStore(settings, fixedProperties(options), originOf(options)),
      users: options.users,
      clock,
      log: this.#log,
      startedMs: clock.monotonicMs(),
      limitUsages: () => [
        ...this.#context.routes.limitUsages(),
        { name: 'connections', used: this.#connections.size, capacity },
        usageOf('nameServerKvCharacters', kv.characters),
      ],
    }
    this.#waitingRoutes = new WaitingRoutes(this.#timers, this.#context)
    this.#brokerUsers = new BrokerUsers(this.#context.routes, options.brokerTls)
    this.#listener = new RemotingListener(
      {
        onFrame: (connection, buffer, start, end) => this.#onFrame(connection, buffer, start, end),
        onOpen: (connection) => this.#connections.set(connection.id, connection),
        onClose: (connection) => this.#onClose(connection),
      },
      listenerOptions(options, log),
    )
  }

  get port(): number {
    return this.#listener.port
  }

  async listen(): Promise<void> {
    await this.#listener.listen()
    this.#armScan()
    this.#log('name server is listening', 'namesrv.listening', { port: this.port })
  }

  async close(): Promise<void> {
    this.#closing = true
    this.#cancelScan()
    this.#waitingRoutes.close()
    await Promise.all([this.#listener.close(), this.#brokerUsers.close()])
    this.#lines.close()
  }

  #armScan(): void {
    const { scanNotActiveBrokerInterval } = this.#context.settings.current
    this.#cancelScan = this.#timers.after(scanNotActiveBrokerInterval, () => {
      this.#expireBrokers()
      this.#armScan()
    })
  }

  #expireBrokers(): void {
    for (const { brokerName, brokerAddr, connectionId } of this.#context.routes.expire()) {
      this.#log('removed a broker: its heartbeat expired', 'namesrv.broker_expired', {
        brokerName,
        brokerAddr,
      })
      this.#noteGone(brokerName)
      this.#connections.get(connectionId)?.close("its broker's heartbeat expired")
    }
  }

  #onClose(connection: Connection): void {
    this.#connections.delete(connection.id)
    this.#waitingRoutes.onClosed(connection.id)
    if (this.#closing) return
    for (const { brokerName, brokerAddr } of this.#context.routes.connectionClosed(connection.id)) {
      this.#log('broker disconnected', 'namesrv.broker_disconnected', { brokerName, brokerAddr })
      this.#noteGone(brokerName)
    }
  }

  #noteGone(brokerName: string): void {
    const { routes, knownBrokers } = this.#context
    if (!routes.brokers.has(brokerName)) knownBrokers.gone(brokerName)
  }

  #onFrame(connection: Connection, buffer: Buffer, start: number, end: number): void {
    let request: RemotingCommand
    try {
      request = decodeCommand(buffer.subarray(start, end))
    } catch (error) {
      const fields = { remote: connection.remoteAddress, reason: reasonOf(error) }
      this.#lines.log(
        'closed a connection that sent a malformed frame',
        'network.bad_frame',
        fields,
      )
      connection.close('malformed frame')
      return
    }
    if (isResponse(request)) return
    const receivedMs = this.#debug.isOn ? this.#context.clock.monotonicMs() : undefined
    if (request.code === RequestCode.GET_ROUTEINFO_BY_TOPIC) {
      // The frame's buffer is reused before a delayed response is sent.
      this.#sendRoute({ ...request, body: NO_BODY }, connection, receivedMs)
      return
    }
    const problem = signatureProblem(request, this.#context.users)
    const audience = problem === undefined ? 'everybody' : audienceOf(request, this.#context.routes)
    if (audience === 'everybody') {
      this.#reply(request, connection, receivedMs)
      if (request.code === RequestCode.REGISTER_BROKER) this.#waitingRoutes.onRegistered()
      if (REGISTRATIONS.has(request.code)) this.#onRegistered?.()
    } else if (audience === 'users' && hasSignature(request) && request.body.length === 0) {
      this.#serveBrokerUser(request, connection, receivedMs)
    } else {
      const rejection = { code: ResponseCode.NO_PERMISSION, remark: `${problem}` }
      this.#reply(request, connection, receivedMs, rejection)
    }
  }

  #serveBrokerUser(request: RemotingCommand, connection: Connection, receivedMs?: number): void {
    void this.#brokerUsers
      .rejectionOf(request)
      .then((rejection) => {
        if (this.#connections.has(connection.id)) {
          this.#reply(request, connection, receivedMs, rejection)
        }
      })
      .catch((error) => connection.fail(error))
  }

  #sendRoute(request: RemotingCommand, connection: Connection, receivedMs?: number): void {
    // It may run in a timer, or during the request of another client.
    const reply = (): void => {
      try {
        this.#reply(request, connection, receivedMs)
      } catch (error) {
        connection.fail(error)
      }
    }
    const creation = this.#creationFor(request)
    if (creation !== undefined) {
      void creation
        .then(() => this.#connections.has(connection.id) && reply())
        .catch((error) => connection.fail(error))
    } else if (!this.#waitingRoutes.hold(connection.id, request.ext.topic, reply)) reply()
  }

  #creationFor({ ext: { topic }, language }: RemotingCommand): Promise<void> | undefined {
    if (this.#onMissingTopic === undefined || language === OWN_LANGUAGE) return undefined
    if (topic === undefined || !isTopicName(topic)) return undefined
    return this.#context.routes.topics.has(topic) ? undefined : this.#onMissingTopic(topic)
  }

  /** `receivedMs` is set only while debug output is on. */
  #reply(
    request: RemotingCommand,
    connection: Connection,
    receivedMs?: number,
    rejection?: Reply,
  ): void {
    const reply = this.#dispatch(request, connection, rejection)
    if (receivedMs !== undefined) {
      this.#debug.request({
        request: requestName(request.code),
        client: connection.remoteAddress,
        responseCode: reply.code,
        durationMs: this.#context.clock.monotonicMs() - receivedMs,
      })
    }
    if (isOneway(request)) return
    connection.outbox.write(
      encodeCommand({ ...reply, opaque: request.opaque, flag: RESPONSE_FLAG }),
    )
  }

  #dispatch(request: RemotingCommand, connection: Connection, rejection?: Reply): Reply {
    const handler = handlers.get(request.code)
    if (handler === undefined) {
      const remark = ` request type ${request.code} not supported`
      return { code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED, remark }
    }
    const { id: connectionId, remoteAddress } = connection
    if (rejection !== undefined) {
      this.#logRejection(request.code, remoteAddress, rejection.remark ?? '')
      return rejection
    }
    try {
      return handler(request, this.#context, { connectionId, remoteAddress })
    } catch (error) {
      const fields = { client: remoteAddress }
      if (error instanceof LedgerError)
        this.#logRejection(request.code, remoteAddress, error.message)
      else this.#guard.contain(error, `${requestName(request.code)} of ${remoteAddress}`, fields)
      return { code: ResponseCode.SYSTEM_ERROR, remark: reasonOf(error) }
    }
  }

  #logRejection(code: number, remote: string, reason: string): void {
    const key = `${remote.replace(/:\d+$/, '')} ${reason}`
    const fields = { remote, request: requestName(code), reason, repeated: 0 }
    this.#lines.logOncePerMinute(key, 'rejected a request', 'namesrv.request_rejected', fields)
  }
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}

function listenerOptions(options: NameServerOptions, log: LogSink): RemotingListenerOptions {
  return {
    host: options.host ?? DEFAULTS.bindAddress,
    port: options.listenPort ?? DEFAULTS.listenPort,
    maxConnections: options.maxConnections ?? MAX_CONNECTIONS,
    ownFiles: OWN_FILES,
    idleMs: idleMsOf(options),
    readBufferBytes: READ_BUFFER_BYTES,
    tls: options.tls,
    log,
  }
}

function originOf({ configStorePath, commandLineKeys = [] }: NameServerOptions): ConfigOrigin {
  return { ...(configStorePath !== undefined && { configFile: configStorePath }), commandLineKeys }
}

function idleMsOf(options: NameServerOptions): number {
  return options.idleTimeoutMs ?? DEFAULTS.serverChannelMaxIdleTimeSeconds * 1_000
}

function fixedProperties(options: NameServerOptions): Map<string, string> {
  const properties = new Map([
    ['listenPort', String(options.listenPort ?? DEFAULTS.listenPort)],
    ['bindAddress', options.host ?? DEFAULTS.bindAddress],
    ['serverChannelMaxIdleTimeSeconds', String(Math.ceil(idleMsOf(options) / 1_000))],
    ['configBlackList', NAME_SERVER_BLACK_LIST.join(';')],
  ])
  if (options.configStorePath !== undefined)
    properties.set('configStorePath', options.configStorePath)
  if (options.kvConfigPath !== undefined) properties.set('kvConfigPath', options.kvConfigPath)
  return properties
}
