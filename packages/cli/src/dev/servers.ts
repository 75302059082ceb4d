/**
 * A name server, one replica and the console in this process. Invariant: when `start` resolves, the
 * name server has the route of every declared topic, so a client's first request succeeds.
 */

import { randomUUID } from 'node:crypto'
import { existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { formatHostPort, LedgerError, logEvent, sinkOf } from '@ringledger/base'
import { type RunningBroker, startBroker } from '@ringledger/broker'
import type { BrokerConfig } from '@ringledger/config'
import type { ConsoleSettings } from '@ringledger/console'
import {
  Admin,
  findRoute,
  listedBrokers,
  RejectedError,
  updateSubGroup,
  updateTopic,
} from '@ringledger/mqadmin'
import { runNameServer } from '@ringledger/name-server'
import { keptClientOptions, probePort } from '@ringledger/network'
import { STEER_BROKER, SystemTopic } from '@ringledger/protocol'
import { hasAuthentication, type NodeSettings } from '@ringledger/settings'
import { BrokerGroup } from '../commands/broker-group.ts'
import { serveConsole } from '../commands/console.ts'
import type { Closeable } from '../commands/lifecycle.ts'
import type { Logger } from '../log.ts'
import { controlHandler } from './control.ts'
import type { BrokerAddresses } from './index.ts'
import type { DevOptions } from './options.ts'
import { devConfig, localAddress } from './settings.ts'

/** Many test processes may start at once on a busy machine. */
const REQUEST_TIMEOUT_MS = 60_000
/** Another process can take a free port between the probe and its use. */
const MAX_ATTEMPTS = 5
/** Of topics on demand. Each has its own connections. */
const MAX_CREATIONS = 128
const ROUTE_LIMIT_MS = 10_000
const SQS_MEMORY_BYTES = 256 * 1024 * 1024

export class DevServers {
  readonly #options: DevOptions
  readonly #directory: string
  readonly #log: Logger
  readonly #running: Closeable[] = []
  readonly #failure = Promise.withResolvers<never>()
  #registration = Promise.withResolvers<void>()
  #provide: ((topic: string) => Promise<void>) | undefined
  #creationCount = 0

  constructor(options: DevOptions, directory: string, log: Logger) {
    this.#options = options
    this.#directory = directory
    this.#log = log
  }

  /** Rejects when a thread of the replica has failed. */
  get whenFailed(): Promise<never> {
    return this.#failure.promise
  }

  /** @throws LedgerError as `startBroker` does, and BAD_CONFIG for a rejected declaration */
  async start(): Promise<BrokerAddresses> {
    const { port, brokerPort, consolePort, sqsPort } = this.#options
    for (let attempt = 1; ; attempt++) {
      const nameServer = await this.#probe('--port', port)
      const broker = await this.#probe('--broker-port', brokerPort)
      if (consolePort !== 0) await this.#probe('--console-port', consolePort)
      if (sqsPort) await this.#probe('--sqs-port', sqsPort)
      let peer = broker
      while (Math.abs(peer - broker) <= 2) peer = await this.#probe('--host', 0)
      const config = devConfig(this.#options, this.#directory, { nameServer, broker, peer })
      try {
        return await this.#startOn(nameServer, config)
      } catch (error) {
        if (!isPortBusy(error) || attempt === MAX_ATTEMPTS) throw error
        await this.close()
      }
    }
  }

  async close(): Promise<void> {
    this.#provide = undefined
    for (const server of this.#running.splice(0).reverse()) await server.close()
  }

  async #probe(option: string, port: number): Promise<number> {
    try {
      return await probePort({ host: this.#options.host, port })
    } catch (error) {
      if (!isPortBusy(error)) throw error
      const text = `port ${port} is in use; choose another one with ${option}, or 0 for a free one`
      throw new LedgerError('PORT_BUSY', text, { cause: error })
    }
  }

  async #startOn(nameServerPort: number, config: BrokerConfig): Promise<BrokerAddresses> {
    const { settings, warnings } = config
    const { host, consolePort } = this.#options
    for (const line of warnings) logEvent(sinkOf(this.#log), line, 'config.warning')
    await this.#startNameServer(nameServerPort, settings)
    const access: ConsoleSettings = {
      nameServers: { addresses: settings.nameServers, source: 'option' },
      tls: settings.tls?.client,
      names: [settings.brokerIP1],
      isReadOnly: false,
    }
    const brokerAddr = localAddress(this.#options, settings.listenPort)
    const connect = (): Admin =>
      new Admin(access.nameServers, {
        credentials: settings.access?.firstUsers[0],
        tls: access.tls,
        timeoutMs: REQUEST_TIMEOUT_MS,
      })
    // The calls run as the first user, so only who has started the broker may know their path.
    const path = hasAuthentication(settings) ? `/control-${randomUUID()}` : '/control'
    const control = controlHandler({ path, brokerAddr, connect })
    const page = await serveConsole(access, { host, port: consolePort }, control)
    this.#running.push(page)
    await (await this.#startReplica(config)).whenServing
    const topics = this.#options.topic.map(({ name }) => name)
    if (settings.autoCreateTopicEnable) topics.push(SystemTopic.AUTO_CREATE_TOPIC_KEY)
    const admin = connect()
    try {
      await this.#declare(admin, brokerAddr)
      await this.#awaitRoutes(admin, topics)
    } finally {
      await admin.close()
    }
    await this.#declareAsClient(nameServerPort, settings)
    // Any earlier, a client could create a declared topic without its type.
    if (settings.development?.createsOnDemand) {
      this.#provide = (topic) => this.#create(connect(), brokerAddr, topic)
    }
    return {
      nameServer: localAddress(this.#options, nameServerPort),
      endpoint: formatHostPort({ host: settings.brokerIP1, port: settings.listenPort }),
      consoleUrl: page.url,
      controlUrl: page.url + path,
      ...(await this.#startGateway(settings)),
    }
  }

  async #startGateway(settings: NodeSettings): Promise<Pick<BrokerAddresses, 'sqsEndpoint'>> {
    const { host, sqsPort: port } = this.#options
    if (port === undefined) return {}
    // Loaded on demand, because most tests do without it.
    const { Gateway } = await import('@ringledger/sqs')
    const gateway = await Gateway.start({
      nameServers: { addresses: settings.nameServers, source: 'option' },
      credentials: settings.access?.innerCredentials,
      clusterTls: settings.tls?.client,
      tls: settings.tls?.server,
      ...{ host, port, maxMemoryBytes: SQS_MEMORY_BYTES, log: sinkOf(this.#log) },
    })
    this.#running.push(gateway)
    await gateway.whenServing
    return { sqsEndpoint: gateway.url }
  }

  async #startNameServer(listenPort: number, settings: NodeSettings): Promise<void> {
    const { logLevel, tls, access } = settings
    const kvConfigPath = join(this.#directory, 'kvConfig.json')
    // The record of a deleted store would keep the new one from starting under the same name.
    const isNew = settings.enableDLegerCommitLog && !existsSync(settings.storePathDLedgerCommitLog)
    if (isNew) rmSync(kvConfigPath, { force: true })
    const server = await runNameServer({
      listenPort,
      host: this.#options.host,
      kvConfigPath,
      settings: { logLevel },
      ...(tls !== undefined && { tls: tls.server }),
      brokerTls: tls?.client,
      users:
        access?.authenticationEnabled && access.innerCredentials ? access.firstUsers : undefined,
      log: this.#log,
      onRegistered: () => {
        this.#registration.resolve()
        this.#registration = Promise.withResolvers()
      },
      onMissingTopic: (topic) =>
        this.#creationCount < MAX_CREATIONS ? this.#provide?.(topic) : undefined,
    })
    this.#running.push(server)
  }

  async #startReplica(config: BrokerConfig): Promise<RunningBroker> {
    const group = new BrokerGroup(config, this.#log, startBroker)
    const broker = await group.start()
    this.#running.push(group)
    broker.whenFailed.catch(this.#failure.reject)
    return broker
  }

  async #declare(admin: Admin, brokerAddr: string): Promise<void> {
    for (const { name, type, attributes } of this.#options.topic) {
      const all = type === undefined ? attributes : [['message.type', type], ...attributes]
      const changes = all.map(([key, value]) => `+${key}=${value}`).join(',')
      await updateTopic
        .run(admin, { brokerAddr, topic: name, attributes: changes })
        .catch(failing(`the topic "${name}"`))
    }
    for (const { name, type, attributes } of this.#options.group) {
      await updateSubGroup
        .run(admin, {
          brokerAddr,
          groupName: name,
          consumeMessageOrderly: type === 'FIFO',
          attributes: Object.fromEntries(attributes.map(([key, value]) => [`+${key}`, value])),
        })
        .catch(failing(`the consumer group "${name}"`))
    }
  }

  async #declareAsClient(port: number, { access, tls }: NodeSettings): Promise<void> {
    if (this.#options.declare.length === 0) return
    const messaging = await import('@ringledger/messaging')
    await using client = await messaging.connect({
      nameServers: localAddress(this.#options, port),
      credentials: access?.firstUsers[0],
      tls: tls?.client && keptClientOptions(tls.client)(),
      sendTimeoutMs: REQUEST_TIMEOUT_MS,
    })
    for (const declarations of this.#options.declare) {
      await client.declare(declarations).catch(failing('what is declared'))
    }
  }

  /** Never rejects: the client then learns that the topic has no route. */
  async #create(admin: Admin, brokerAddr: string, topic: string): Promise<void> {
    this.#creationCount += 1
    try {
      const request = { code: STEER_BROKER, ext: { call: 'provide', topic } }
      const { exists } = JSON.parse(String((await admin.invokeBroker(brokerAddr, request)).body))
      // A topic that is deleted meanwhile never gets its route.
      if (exists) await this.#awaitRoutes(admin, [topic], performance.now() + ROUTE_LIMIT_MS)
    } catch (error) {
      const line = `creating topic ${topic} on demand failed: ${(error as Error).message}`
      logEvent(sinkOf(this.#log), line, 'broker.topic_creation_failed', { topic })
    } finally {
      this.#creationCount -= 1
      await admin.close()
    }
  }

  async #awaitRoutes(
    admin: Admin,
    topics: readonly string[],
    untilMs: number = Number.POSITIVE_INFINITY,
  ): Promise<void> {
    while (performance.now() < untilMs) {
      const registered = this.#registration.promise
      const [broker] = await listedBrokers(admin)
      const routes = await Promise.all(topics.map((topic) => findRoute(admin, topic)))
      if (broker?.addresses.has(0) && !routes.includes(undefined)) return
      await registered
    }
  }
}

function failing(subject: string): (error: Error) => never {
  return (error) => {
    const reason = error instanceof RejectedError ? error.reason : error.message
    throw new LedgerError('BAD_CONFIG', `cannot create ${subject}: ${reason}`, { cause: error })
  }
}

function isPortBusy(error: unknown): boolean {
  return error instanceof LedgerError && error.code === 'PORT_BUSY'
}
