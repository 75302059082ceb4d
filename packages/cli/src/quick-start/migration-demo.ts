/**
 * Demonstrates a live migration: Apache's broker under a producer, three new replicas,
 * and `mqadmin migrate`. It shares nothing with the trial cluster, and removes all that it creates.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { formatProperties, LedgerError, shellWord } from '@ringledger/base'
import { Admin } from '@ringledger/mqadmin'
import {
  decodeMessage,
  parseJsonBody,
  RequestCode,
  ResponseCode,
  type TopicRouteData,
} from '@ringledger/protocol'
import { mqadminMain } from '../commands/mqadmin.ts'
import { HOST } from './layout.ts'
import type { Output } from './output.ts'
import { isPortFree } from './ports.ts'
import { findProxyRelease, type ProxyRelease } from './proxy-release.ts'

const FIRST_PORT = 21_000
const PORTS = 50
const IDS = [0, 1, 2]
const TOPIC = 'Orders'
/** Applications refresh their routes every 30 s. The producer here is quicker, to save time. */
const REFRESH_MS = 1_000
const WAIT_S = 4
const SEND_PAUSE_MS = 10
const START_LIMIT_MS = 120_000
const RETRY_MS = 200
const LOG_LINES = 10
const JAVA_OPTIONS = [
  '--add-exports=java.base/jdk.internal.ref=ALL-UNNAMED',
  ...['java.nio', 'sun.nio.ch'].map((name) => `--add-opens=java.base/${name}=ALL-UNNAMED`),
].join(' ')

interface Sends {
  /** The bodies of the acknowledged messages, by queue offset. */
  readonly acknowledged: Map<number, string>
  failed: number
  longestMs: number
}

/** `folder`: of RocketMQ's release. Resolves with the exit code. @throws LedgerError */
export async function demonstrateMigration(
  folder: string | undefined,
  output: Output,
): Promise<number> {
  const demo = new Demo(releaseIn(folder, output), await freePorts(), output)
  const interrupt = (): void => process.exit(130)
  process.once('exit', demo.cleanUp).once('SIGINT', interrupt).once('SIGTERM', interrupt)
  try {
    return await demo.run()
  } finally {
    await demo.admin.close()
    demo.cleanUp()
  }
}

function releaseIn(folder: string | undefined, output: Output): ProxyRelease {
  try {
    // The proxy's jars include the broker's.
    return findProxyRelease(folder, output.step)
  } catch (cause) {
    const needs =
      "the demonstration runs Apache's broker, and needs Java and either Maven or an unpacked " +
      'release of RocketMQ 5.4 or newer (as the argument, or in ROCKETMQ_HOME)'
    throw new LedgerError('BAD_CONFIG', `${needs}\n  ${(cause as Error).message.split('\n')[0]}`, {
      cause,
    })
  }
}

async function freePorts(): Promise<number> {
  for (let first = FIRST_PORT; first < FIRST_PORT + 100 * PORTS; first += PORTS) {
    const ports = Array.from({ length: PORTS }, (_, at) => first + at)
    if ((await Promise.all(ports.map((port) => isPortFree(HOST, port)))).every(Boolean))
      return first
  }
  throw new LedgerError('PORT_BUSY', `no ${PORTS} consecutive ports from ${FIRST_PORT} on are free`)
}

class Demo {
  readonly admin: Admin
  readonly #release: ProxyRelease
  readonly #port: number
  readonly #output: Output
  readonly #nameServer: string
  readonly #directory = mkdtempSync(join(tmpdir(), 'ringledger-migration-'))
  readonly #children = new Map<string, ChildProcess>()
  #isSending = true

  constructor(release: ProxyRelease, port: number, output: Output) {
    this.#release = release
    this.#port = port
    this.#output = output
    this.#nameServer = `${HOST}:${port}`
    this.admin = new Admin({ addresses: [this.#nameServer], source: 'option' })
  }

  readonly cleanUp = (): void => {
    for (const child of this.#children.values()) child.kill('SIGKILL')
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 10 })
  }

  async run(): Promise<number> {
    const { line, step, mqadmin } = this.#output
    const relays = await this.#startServers()
    step(`a producer, which refreshes its route every ${REFRESH_MS / 1_000} s`)
    const produced = this.#produce()
    const args = ['migrate', '--standby', relays.join(','), '--wait', String(WAIT_S)]
    line(`\n$ ${mqadmin(args.map(shellWord).join(' '))}\n`)
    const code = await mqadminMain(args, {})
    if (code === 0) this.#children.get('apache')?.kill('SIGKILL')
    await wait(REFRESH_MS)
    this.#isSending = false
    const { acknowledged, failed, longestMs } = await produced
    if (code !== 0) return code
    const stored = await this.#readAll()
    const lost = [...acknowledged].filter(([offset, body]) => stored.get(offset) !== body).length
    line(
      `\nApache's broker is stopped. ${acknowledged.size} sends were acknowledged, and ${failed} failed.`,
    )
    line(
      `The longest took ${longestMs} ms. RingLedger has ${acknowledged.size - lost} of them at the same queue offsets.`,
    )
    return lost === 0 ? 0 : 1
  }

  /** Returns the addresses of the replicas' `migrationPort`. */
  async #startServers(): Promise<string[]> {
    const [port, { step }] = [this.#port, this.#output]
    step("a name server, and Apache's broker")
    const kvConfigPath = join(this.#directory, 'kvConfig.json')
    this.#startOwn('namesrv', 'mqnamesrv', { listenPort: port, bindAddress: HOST, kvConfigPath })
    await this.#until('namesrv', () =>
      this.admin.invokeNameServer({ code: RequestCode.GET_BROKER_CLUSTER_INFO }),
    )
    const { java, jars } = this.#release
    const main = 'org.apache.rocketmq.broker.BrokerStartup'
    const options = [
      '-Xmx512m',
      '-XX:+UseSerialGC',
      `-Duser.home=${this.#directory}`,
      '-cp',
      join(jars, '*'),
    ]
    const apache = { ...this.#common('apache', port + 4), brokerIP2: HOST, haListenPort: port + 5 }
    this.#start('apache', java, [...options, main], apache)
    const topic = {
      topic: TOPIC,
      defaultTopic: 'TBW102',
      readQueueNums: 1,
      writeQueueNums: 1,
      perm: 6,
    }
    const ext = { ...topic, topicFilterType: 'SINGLE_TAG', order: false }
    await this.#until('apache', async () => {
      await this.admin.invokeBroker(`${HOST}:${port + 4}`, {
        code: RequestCode.UPDATE_AND_CREATE_TOPIC,
        ext,
      })
      await this.#master()
    })
    step('three new RingLedger replicas')
    const portOf = (id: number, offset: number): number => port + 10 * (id + 1) + offset
    const dLegerPeers = IDS.map((id) => `n${id}-${HOST}:${portOf(id, 5)}`).join(';')
    for (const id of IDS) {
      const replica = {
        dLegerGroup: 'broker-a',
        dLegerPeers,
        dLegerSelfId: `n${id}`,
        migrationPort: portOf(id, 6),
      }
      this.#startOwn(`n${id}`, 'mqbroker', {
        ...this.#common(`n${id}`, portOf(id, 2)),
        ...replica,
        metricsExporterType: 'DISABLE',
      })
    }
    const status = { code: RequestCode.LIVE_MIGRATION, ext: { action: 'status' } }
    const relays = IDS.map((id) => `${HOST}:${portOf(id, 6)}`)
    for (const id of IDS)
      await this.#until(`n${id}`, () => this.admin.invokeBroker(relays[id] ?? '', status))
    return relays
  }

  #common(name: string, listenPort: number): object {
    return {
      ...{
        brokerClusterName: 'DefaultCluster',
        brokerName: 'broker-a',
        namesrvAddr: this.#nameServer,
      },
      ...{
        brokerIP1: HOST,
        bindAddress: HOST,
        listenPort,
        mappedFileSizeCommitLog: 64 * 1024 * 1024,
      },
      storePathRootDir: join(this.#directory, name),
    }
  }

  #startOwn(name: string, command: string, settings: object): void {
    const bin = fileURLToPath(new URL(`../../bin/${command}.mjs`, import.meta.url))
    this.#start(name, process.execPath, [bin], settings)
  }

  #start(name: string, program: string, args: readonly string[], settings: object): void {
    const config = join(this.#directory, `${name}.conf`)
    const entries = Object.entries(settings).map(([key, value]) => [key, String(value)] as const)
    writeFileSync(config, formatProperties(entries))
    const log = openSync(join(this.#directory, `${name}.log`), 'a')
    const env = { ...process.env, ROCKETMQ_HOME: this.#directory, JDK_JAVA_OPTIONS: JAVA_OPTIONS }
    this.#children.set(
      name,
      spawn(program, [...args, '-c', config], { env, stdio: ['ignore', log, log] }),
    )
    closeSync(log)
  }

  async #until(name: string, responds: () => Promise<unknown>): Promise<void> {
    const endMs = performance.now() + START_LIMIT_MS
    while (this.#children.get(name)?.exitCode === null && performance.now() < endMs) {
      if (
        await responds().then(
          () => true,
          () => false,
        )
      )
        return
      await wait(RETRY_MS)
    }
    const log = readFileSync(join(this.#directory, `${name}.log`), 'utf8')
      .trimEnd()
      .split('\n')
    throw new LedgerError(
      'CLOSED',
      `${name} did not start:\n    ${log.slice(-LOG_LINES).join('\n    ')}`,
    )
  }

  async #master(): Promise<string> {
    const request = { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, ext: { topic: TOPIC } }
    const { body } = await this.admin.invokeNameServer(request)
    return (parseJsonBody(body) as TopicRouteData).brokerDatas[0]?.brokerAddrs['0'] ?? ''
  }

  async #produce(): Promise<Sends> {
    const sends: Sends = { acknowledged: new Map(), failed: 0, longestMs: 0 }
    const ext = { a: 'Demo', b: TOPIC, c: 'TBW102', d: 1, e: 0, f: 0, g: Date.now(), h: 0, i: '' }
    let route = { master: '', atMs: Number.NEGATIVE_INFINITY }
    for (let number = 0; this.#isSending; number++) {
      const beganMs = performance.now()
      const text = `order ${number}`
      try {
        if (beganMs - route.atMs > REFRESH_MS)
          route = { master: await this.#master(), atMs: beganMs }
        const request = { code: RequestCode.SEND_MESSAGE_V2, ext, body: Buffer.from(text) }
        const response = await this.admin.invokeBroker(route.master, request)
        sends.acknowledged.set(Number(response.ext.queueOffset), text)
      } catch {
        sends.failed += 1
      }
      sends.longestMs = Math.max(sends.longestMs, Math.round(performance.now() - beganMs))
      await wait(SEND_PAUSE_MS)
    }
    return sends
  }

  async #readAll(): Promise<Map<number, string>> {
    const master = await this.#master()
    const stored = new Map<number, string>()
    const pull = {
      consumerGroup: 'TOOLS_CONSUMER',
      topic: TOPIC,
      queueId: 0,
      maxMsgNums: 32,
      sysFlag: 4,
    }
    const more = { commitOffset: 0, suspendTimeoutMillis: 0, subscription: '*', subVersion: 0 }
    for (;;) {
      const ext = { ...pull, ...more, queueOffset: stored.size }
      const request = { code: RequestCode.PULL_MESSAGE, ext, accept: [ResponseCode.PULL_NOT_FOUND] }
      const { body } = await this.admin.invokeBroker(master, request)
      if (body.length === 0) return stored
      for (let at = 0; at < body.length;) {
        const message = decodeMessage(body, at)
        stored.set(message.queueOffset, message.body.toString())
        at += message.totalSize
      }
    }
  }
}
