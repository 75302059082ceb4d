/**
 * A name server, broker groups of one replica and SQS gateways in this process, and clients for
 * them. Every client has its endpoint and keys, so none looks for credentials or calls Amazon.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startBroker } from '../../packages/broker/src/index.ts'
import { systemEnvironment } from '../../packages/config/src/environment.ts'
import { loadBrokerConfig } from '../../packages/config/src/index.ts'
import { Admin, listedBrokers, nameServersFrom } from '../../packages/mqadmin/src/index.ts'
import { commands } from '../../packages/mqadmin/src/main.ts'
import { runNameServer } from '../../packages/name-server/src/index.ts'
import { serverSettings } from '../../packages/network/src/tls/certificates-fake.ts'
import { NO_TLS_FILES } from '../../packages/network/src/tls/settings.ts'
import { Gateway } from '../../packages/sqs/src/index.ts'
import { eventually } from '../harness/eventually.ts'
import { sqsClient as retryingClient } from '../harness/sqs-gateway.ts'
import { freeBasePort } from './ports.ts'

const MIB = 1024 * 1024
export const INNER = { accessKey: 'inner', secretKey: 'the-inner-secret' }
export const ROOT_USER = { accessKey: 'root', secretKey: 'the-root-secret' }
export const WITH_USERS = {
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: 'root', password: ROOT_USER.secretKey }),
  innerClientAuthenticationCredentials: JSON.stringify(INNER),
}

/** It makes one attempt, so that a test sees every error. */
export function sqsClient(endpoint, user = ROOT_USER, options = {}) {
  return retryingClient(endpoint, user, { maxAttempts: 1, ...options })
}

/** Runs commands of mqadmin on the whole cluster, and resolves with their JSON. */
export function commandsOf(admin, clusterName) {
  return async (name, options) => {
    const command = commands.find((one) => one.name === name)
    return (await command.run(admin, { clusterName, ...options })).json
  }
}

/** `grants`: the actions by resource. */
export async function addUser(mqadmin, name, grants) {
  const user = { accessKey: name, secretKey: `the-secret-of-${name}` }
  await mqadmin('createUser', { username: name, password: user.secretKey })
  for (const [resources, actions] of Object.entries(grants)) {
    await mqadmin('updateAcl', { subject: `User:${name}`, resources, actions, decision: 'Allow' })
  }
  return user
}

export class SqsScene {
  readonly lines = []
  readonly brokers = new Map()
  readonly #closers = []
  readonly #directory = mkdtempSync(join(tmpdir(), 'sqs-scene-'))

  static async start({ groups = ['a'], settings = {} } = {}) {
    const scene = new SqsScene()
    const [hasUsers, ignore] = ['authenticationEnabled' in settings, () => {}]
    const listenPort = await freeBasePort([0])
    const kvConfigPath = join(scene.#directory, 'kvConfig.json')
    const log = { info: ignore, warn: ignore, error: ignore }
    const tls = serverSettings(NO_TLS_FILES, { mode: 'permissive', selfSigned: true })
    const nameServer = await runNameServer({
      listenPort,
      host: '127.0.0.1',
      kvConfigPath,
      log,
      tls,
    })
    scene.#closers.push(() => nameServer.close())
    scene.settings = settings
    scene.nameServers = nameServersFrom(`127.0.0.1:${listenPort}`, {})
    scene.credentials = hasUsers ? INNER : undefined
    scene.admin = new Admin(scene.nameServers, {
      credentials: scene.credentials,
      timeoutMs: 60_000,
    })
    scene.#closers.push(() => scene.admin.close())
    scene.mqadmin = commandsOf(scene.admin, 'Scene')
    await Promise.all(groups.map((name) => scene.startGroup(name)))
    scene.gateway = await scene.addGateway({ metrics: { host: '127.0.0.1', port: 0 } })
    await scene.gateway.whenServing
    scene.sqs = scene.client()
    return scene
  }

  /** Also starts one again that was closed. */
  async startGroup(brokerName) {
    const port = this.brokers.get(brokerName)?.port ?? (await freeBasePort([-2, 0, 1]))
    const keys = {
      ...{ brokerName, brokerClusterName: 'Scene', namesrvAddr: this.nameServers.addresses[0] },
      ...{ brokerIP1: '127.0.0.1', bindAddress: '127.0.0.1', listenPort: String(port) },
      ...{ dLegerPeers: `n0-127.0.0.1:${port + 1}`, foundingWaitMs: '0', threads: 'folded' },
      ...{ mappedFileSizeCommitLog: String(16 * MIB), logArenaSizeBytes: String(16 * MIB) },
      ...{ maxHashSlotNum: '10000', maxIndexNum: '40000', metricsExporterType: 'DISABLE' },
      storePathRootDir: join(this.#directory, brokerName),
      ...this.settings,
    }
    const environment = { ...systemEnvironment(), variables: {}, memoryBytes: 256 * MIB }
    const broker = await startBroker(
      loadBrokerConfig(undefined, keys, environment).settings,
      () => {},
    )
    this.brokers.set(brokerName, {
      port,
      address: `127.0.0.1:${port}`,
      close: () => broker.close(),
    })
    await broker.whenServing
    await eventually(
      async () =>
        (await listedBrokers(this.admin)).find((one) => one.name === brokerName)?.addresses.get(0),
      { what: `the registration of ${brokerName}` },
    )
  }

  async addGateway(options = {}) {
    const gateway = await Gateway.start({
      ...{ nameServers: this.nameServers, credentials: this.credentials },
      ...{ host: '127.0.0.1', port: 0, maxMemoryBytes: 64 * MIB },
      log: (level, line) => this.lines.push(`${level} ${line}`),
      ...options,
    })
    this.#closers.push(() => gateway.close())
    return gateway
  }

  client(user = ROOT_USER, gateway = this.gateway, options = {}) {
    const client = sqsClient(gateway.url, user, options)
    this.#closers.push(() => client.destroy())
    return client
  }

  /** Resolves with its URL. */
  async queue(QueueName, Attributes = {}) {
    const fifo = QueueName.endsWith('.fifo') && { FifoQueue: 'true' }
    return (await this.sqs.createQueue({ QueueName, Attributes: { ...fifo, ...Attributes } }))
      .QueueUrl
  }

  /** Receives until it has `count` messages, with all their attributes. */
  async receive(QueueUrl, count, options = {}, sqs = this.sqs) {
    const all = { MessageSystemAttributeNames: ['All'], MessageAttributeNames: ['All'] }
    const found = []
    while (found.length < count) {
      const MaxNumberOfMessages = Math.min(10, count - found.length)
      const request = { QueueUrl, MaxNumberOfMessages, WaitTimeSeconds: 20, ...all, ...options }
      found.push(...((await sqs.receiveMessage(request)).Messages ?? []))
    }
    return found
  }

  /** Visible, in flight and delayed. */
  async counts(QueueUrl, sqs = this.sqs) {
    const names = ['', 'NotVisible', 'Delayed'].map((kind) => `ApproximateNumberOfMessages${kind}`)
    const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: names })
    return names.map((name) => Number(Attributes[name]))
  }

  async metric(series, gateway = this.gateway) {
    const lines = (await (await fetch(`${gateway.metricsUrl}/metrics`)).text()).split('\n')
    return Number(lines.find((line) => line.startsWith(`ringledger_sqs_${series} `))?.split(' ')[1])
  }

  async close() {
    const [nameServer, ...others] = this.#closers
    for (const close of others.reverse()) await close()
    await Promise.all([...this.brokers.values()].map((broker) => broker.close()))
    await nameServer()
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
