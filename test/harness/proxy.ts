/**
 * RocketMQ's own proxy in front of a cluster, with the Java client that speaks gRPC. Both are
 * fetched through Maven.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { freePorts } from '../support/ports.ts'
import { ProgramCache } from '../support/program-cache.ts'
import { ROOT } from '../support/run-command.ts'
import type { Program } from './client-driver.ts'
import { CLUSTER_NAME, type Cluster } from './cluster.ts'
import { OwnProcess } from './line-process.ts'
import { type Load, loadWords } from './load.ts'

const CLIENTS = join(ROOT, 'test', 'clients')
const CACHE = new ProgramCache('ringledger-test', 8 * 60_000)
const HOST = '127.0.0.1'
const SHOWN_LOG_CHARACTERS = 4_000

export const OPENED_PACKAGES: readonly string[] = ['java.nio', 'sun.nio.ch'].map((name) => {
  return `--add-opens=java.base/${name}=ALL-UNNAMED`
})
const QUICK_START: readonly string[] = ['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1']
const JVM_OPTIONS: readonly string[] = [...QUICK_START, ...OPENED_PACKAGES]
const SMALL_JVM: readonly string[] = ['-Xmx384m', ...QUICK_START, '-Dtls.server.mode=disabled']

export class RocketMqProxy {
  /** `host:port` for clients that speak gRPC. */
  readonly endpoint: string
  readonly #process: OwnProcess

  private constructor(endpoint: string, started: OwnProcess) {
    this.endpoint = endpoint
    this.#process = started
  }

  /**
   * Resolves when it serves. A measurement gives it `jvmOptions` of its own.
   * @throws Error with the end of its log when it ends before that
   */
  static async start(
    cluster: Pick<Cluster, 'directory' | 'nameServer'>,
    jvmOptions: readonly string[] = SMALL_JVM,
    settings: object = {},
  ): Promise<RocketMqProxy> {
    const home = join(cluster.directory, 'proxy')
    mkdirSync(join(home, 'conf'), { recursive: true })
    const [grpcServerPort, remotingListenPort] = await freePorts(2)
    const configPath = join(home, 'conf', 'rmq-proxy.json')
    writeFileSync(
      configPath,
      JSON.stringify({
        rocketMQClusterName: CLUSTER_NAME,
        namesrvAddr: cluster.nameServer,
        localServeAddr: HOST,
        grpcServerPort,
        remotingListenPort,
        // How long it keeps asking a leader that is gone.
        topicRouteServiceCacheRefreshSeconds: 1,
        minInvisibleTimeMillsForRecv: 1_000,
        ...settings,
      }),
    )
    const logPath = join(cluster.directory, 'logs', 'proxy.log')
    const jars = jarsOf('proxy')
    const options = [
      ...jvmOptions,
      ...OPENED_PACKAGES,
      `-Duser.home=${home}`,
      '-cp',
      join(jars, '*'),
    ]
    let onServing = (): void => {}
    const serving = new Promise<boolean>((resolve) => {
      onServing = () => resolve(true)
    })
    const started = new OwnProcess(
      {
        command: 'java',
        args: [...options, 'org.apache.rocketmq.proxy.ProxyStartup', '-pc', configPath],
        cwd: home,
        env: { ...process.env, RMQ_PROXY_HOME: home, ROCKETMQ_HOME: home },
        logPath,
      },
      (line) => {
        if (line.includes('startup successfully')) onServing()
      },
    )
    const isServing = await Promise.race([serving, started.ended().then(() => false)])
    if (isServing) return new RocketMqProxy(`${HOST}:${grpcServerPort}`, started)
    const log = readFileSync(logPath, 'utf8').slice(-SHOWN_LOG_CHARACTERS)
    throw new Error(`the proxy ended:\n${log}`)
  }

  get pid(): number {
    return this.#process.pid ?? 0
  }

  async end(): Promise<void> {
    await this.#process.end('SIGKILL')
  }
}

/** One proxy for all tests of a file, started by the first call. It ends with the cluster. */
export function useProxy(cluster: () => Cluster): () => Promise<RocketMqProxy> {
  let proxy: Promise<RocketMqProxy> | undefined
  return () => {
    proxy ??= RocketMqProxy.start(cluster())
    return proxy
  }
}

/** The driver of rocketmq-client-java. It gets the proxy's endpoint in place of a name server. */
export function grpcClient(home: string): Program {
  return javaDriver('grpc-java', 'GrpcDriver', home)
}

/** gRPC applications (test/clients/grpc-java/GrpcLoad.java). */
export function grpcLoad(home: string, endpoint: string, load: Load): Program {
  const { command, args } = javaDriver('grpc-java', 'GrpcLoad', home)
  return { command, args: [...args, endpoint, ...loadWords(load)] }
}

/** The application of the calm day. */
export function calmGrpcClient(home: string): Program {
  return javaDriver('grpc-java', 'GrpcCalmDriver', home)
}

/** The driver for lite topics, with a newer client. */
export function liteClient(home: string): Program {
  return javaDriver('grpc-lite', 'LiteDriver', home)
}

function javaDriver(name: string, main: string, home: string): Program {
  const directory = join(CLIENTS, name)
  const jars = jarsOf(name)
  const sources = [join(directory, 'pom.xml'), join(directory, `${main}.java`)]
  const classes = CACHE.once(main, sources, (made) => {
    const path = join(jars, '*')
    CACHE.run(
      'javac',
      ['-nowarn', '-encoding', 'UTF-8', '-d', made, '-cp', path, sources[1]!],
      made,
    )
  })
  const path = [classes, join(jars, '*')].join(delimiter)
  const args = ['-Xmx192m', ...JVM_OPTIONS, `-Duser.home=${home}`, '-cp', path, main]
  return { command: 'java', args }
}

/** The directory with the jars of `proxy`, `grpc-java` or `grpc-lite`. */
export function jarsOf(name: string): string {
  const pom = join(CLIENTS, name, 'pom.xml')
  return CACHE.jars(`jars-${name}`, pom)
}
