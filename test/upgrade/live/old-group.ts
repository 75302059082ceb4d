/** The old broker group of a live migration: Apache's real servers, each a process. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RemotingClient } from '@ringledger/network'
import { type Credentials, jsonBody, RequestCode, signed } from '@ringledger/protocol'
import { BROKER_NAME, CLUSTER_NAME } from '../../harness/cluster.ts'
import { eventually } from '../../harness/eventually.ts'
import { OwnProcess } from '../../harness/line-process.ts'
import { ask, brokerIds, createTopic } from '../../harness/name-server.ts'
import { freeBasePort } from '../../support/ports.ts'
import {
  ApacheBroker,
  type ApacheStart,
  fetchBroker,
  JVM_OPTIONS,
  type Settings,
} from '../apache-broker.ts'

export const TOPICS: readonly string[] = [
  'Plain',
  'Keyed',
  'Popped',
  'GoPlain',
  'GoKeyed',
  'Filler',
]
export const ADMIN: Credentials = { accessKey: 'admin', secretKey: 'made-up-admin' }
export const APPLICATION: Credentials = { accessKey: 'shop', secretKey: 'made-up-shop' }
export const USER_SETTINGS: Settings = {
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: ADMIN.accessKey, password: ADMIN.secretKey }),
  innerClientAuthenticationCredentials: JSON.stringify(ADMIN),
}

const HOST = '127.0.0.1'
const QUEUES = 4
const FILLER_BYTES = 16 * 1024
const FILLERS_IN_FLIGHT = 16
const AUTH = 'org.apache.rocketmq.auth'
const APACHE_USER_SETTINGS: Settings = {
  authenticationMetadataProvider: `${AUTH}.authentication.provider.LocalAuthenticationMetadataProvider`,
  authorizationMetadataProvider: `${AUTH}.authorization.provider.LocalAuthorizationMetadataProvider`,
  // The harness asks for the configuration without a signature.
  authenticationWhitelist: String(RequestCode.GET_BROKER_CONFIG),
  authorizationWhitelist: String(RequestCode.GET_BROKER_CONFIG),
}

/** What a run needs of the real brokers, and of the fake. */
export interface OldGroup {
  /** Creates the topics, and fills the log. */
  prepare(logBytes: number): Promise<void>
  /** kill -9, and a new start on the same store and configuration file. */
  crashMaster(): Promise<void>
  logs(): string
  stop(): Promise<void>
}

export interface RealGroupOptions {
  readonly version: '4.9.4' | '5.5.0'
  readonly source: 'master-slave' | 'controller' | 'dledger'
  readonly slaves: number
  readonly hasUsers: boolean
  readonly nameServer: string
  readonly directory: string
  readonly settings: Settings
}

/** Apache's name server 5.5.0, with a controller on the next port if that is wanted. */
export async function startApacheNameServer(
  port: number,
  directory: string,
  hasController: boolean,
): Promise<OwnProcess> {
  mkdirSync(join(directory, 'conf'), { recursive: true })
  const controller = {
    ...{
      enableControllerInNamesrv: true,
      controllerDLegerGroup: 'c',
      controllerDLegerSelfId: 'n0',
    },
    controllerDLegerPeers: `n0-${HOST}:${port + 1}`,
    controllerStorePath: join(directory, 'controller'),
  }
  const settings = { listenPort: port, bindAddress: HOST, ...(hasController && controller) }
  const path = join(directory, 'namesrv.conf')
  writeFileSync(
    path,
    Object.entries(settings)
      .map(([key, value]) => `${key}=${value}\n`)
      .join(''),
  )
  const main = 'org.apache.rocketmq.namesrv.NamesrvStartup'
  const server = new OwnProcess({
    command: 'java',
    args: [
      ...JVM_OPTIONS,
      `-Duser.home=${directory}`,
      '-cp',
      fetchBroker('5.5.0'),
      main,
      '-c',
      path,
    ],
    env: { ...process.env, ROCKETMQ_HOME: directory },
    logPath: join(directory, 'namesrv.log'),
  })
  await eventually(() => brokerIds(`${HOST}:${port}`, BROKER_NAME), {
    what: "Apache's name server",
    pauseMs: 200,
  })
  return server
}

export class RealGroup implements OldGroup {
  readonly #options: RealGroupOptions
  readonly #starts: readonly ApacheStart[]
  readonly #brokers: ApacheBroker[] = []

  private constructor(options: RealGroupOptions, starts: readonly ApacheStart[]) {
    this.#options = options
    this.#starts = starts
  }

  static async start(options: RealGroupOptions): Promise<RealGroup> {
    const { version, slaves, hasUsers, nameServer, directory } = options
    const starts: ApacheStart[] = []
    const ports: number[] = []
    while (ports.length <= slaves) ports.push(2 + (await freeBasePort([0, 2, 3, 4])))
    for (const [id, port] of ports.entries()) {
      const store = join(directory, `old${id}`, 'store')
      const role = roleOf(options, id, ports)
      const settings = {
        ...{ brokerClusterName: CLUSTER_NAME, brokerName: BROKER_NAME, namesrvAddr: nameServer },
        ...{ brokerIP1: HOST, brokerIP2: HOST, bindAddress: HOST, diskMaxUsedSpaceRatio: '95' },
        ...{ listenPort: String(port), haListenPort: String(port + 1) },
        ...{ storePathRootDir: store, storePathCommitLog: join(store, 'commitlog') },
        // With the default of 200 ms a busy test machine rejects sends.
        waitTimeMillsInSendQueue: '10000',
        ...{ ...role, ...options.settings, ...(hasUsers && APACHE_USER_SETTINGS) },
      }
      starts.push({ version, settings, directory: join(directory, `old${id}`), mayFollow: true })
    }
    const group = new RealGroup(options, starts)
    group.#brokers.push(...(await Promise.all(starts.map((start) => ApacheBroker.start(start)))))
    return group
  }

  async prepare(logBytes: number): Promise<void> {
    const { nameServer, hasUsers, version, slaves } = this.#options
    const master = await eventually(
      async () => {
        const known = await brokerIds(nameServer, BROKER_NAME)
        return known.size > slaves ? known.get(0) : undefined
      },
      { what: 'the old brokers in the routes', pauseMs: 200 },
    )
    const credentials = hasUsers ? ADMIN : undefined
    for (const topic of TOPICS)
      await createTopic(master, nameServer, topic, QUEUES, '', credentials)
    const change = (code: number, ext: Record<string, string>, value: object) =>
      ask(master, signed({ code, ext, body: jsonBody(value) }, credentials))
    if (version !== '4.9.4') {
      const mode = { topic: 'Popped', consumerGroup: 'Popping', mode: 'POP', popShareQueueNum: 0 }
      await change(RequestCode.SET_MESSAGE_REQUEST_MODE, {}, mode)
    }
    if (hasUsers) {
      const { accessKey: username, secretKey: password } = APPLICATION
      await change(
        RequestCode.AUTH_CREATE_USER,
        { username },
        { username, password, userType: 'Normal' },
      )
      const entry = { actions: ['Pub', 'Sub', 'Get'], decision: 'Allow' }
      const entries = ['Topic:*', 'Group:*'].map((resource) => ({ resource, ...entry }))
      const subject = `User:${username}`
      await change(
        RequestCode.AUTH_CREATE_ACL,
        { subject },
        { subject, policies: [{ policyType: 'Custom', entries }] },
      )
    }
    await fill(master, logBytes, credentials)
  }

  async crashMaster(): Promise<void> {
    const roles = await Promise.all(
      this.#brokers.map(({ address }) => ask(address, { code: RequestCode.GET_BROKER_CONFIG })),
    )
    const at = Math.max(
      0,
      roles.findIndex(({ body }) => /^brokerId=(0|100)$/m.test(String(body))),
    )
    await this.#brokers[at]?.end('SIGKILL')
    this.#brokers[at] = await ApacheBroker.start({
      ...(this.#starts[at] as ApacheStart),
      keepsConfig: true,
    })
  }

  logs(): string {
    return this.#brokers
      .map((broker) => `--- ${broker.address}\n${broker.log().replace(/^.*\|-INFO.*\n/gm, '')}\n`)
      .join('')
  }

  async stop(): Promise<void> {
    await Promise.all(this.#brokers.map((broker) => broker.end('SIGKILL')))
  }
}

function roleOf(
  { source, nameServer }: RealGroupOptions,
  id: number,
  ports: readonly number[],
): Settings {
  if (source === 'controller') {
    const controllerAddr = nameServer.replace(/\d+$/, (own) => String(Number(own) + 1))
    return { enableControllerMode: 'true', allAckInSyncStateSet: 'true', controllerAddr }
  }
  if (source === 'dledger') {
    const dLegerPeers = ports.map((port, at) => `n${at}-${HOST}:${port + 2}`).join(';')
    return {
      enableDLegerCommitLog: 'true',
      dLegerGroup: BROKER_NAME,
      dLegerSelfId: `n${id}`,
      dLegerPeers,
    }
  }
  const masterRole = ports.length > 1 ? 'SYNC_MASTER' : 'ASYNC_MASTER'
  return { brokerId: String(id), brokerRole: id === 0 ? masterRole : 'SLAVE' }
}

/** Sends until the master has stored `logBytes`, and has once waited for its slaves with success. */
async function fill(
  master: string,
  logBytes: number,
  credentials: Credentials | undefined,
): Promise<void> {
  const client = new RemotingClient()
  await client.connect(master)
  const ext = { a: 'Filling', b: 'Filler', c: 'TBW102', d: QUEUES, e: 0, f: 0, g: 0, h: 0, i: '' }
  const send = {
    code: RequestCode.SEND_MESSAGE_V2,
    ext,
    body: Buffer.alloc(FILLER_BYTES, 'filler'),
  }
  const request = signed(send, credentials)
  const isStored = async () => (await client.request(request, 60_000)).code === 0 || undefined
  await eventually(isStored, { what: 'a replicated message', pauseMs: 500 })
  let leftBytes = logBytes
  const sender = async (): Promise<void> => {
    while (leftBytes > 0) {
      leftBytes -= FILLER_BYTES
      await eventually(isStored, { what: 'a stored message' })
    }
  }
  await Promise.all(Array.from({ length: FILLERS_IN_FLIGHT }, sender))
  await client.close()
}
