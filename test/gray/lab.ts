/**
 * Three replicas with the files of `ringledger configure`, on hosts whose links, disks and threads
 * can be slowed. This process moves onto a fourth host, beside the name server, so the clients of
 * the other harnesses work unchanged. A process therefore has one lab at a time.
 */
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Network, noNamespaces } from '../deploy/namespaces.ts'
import { eventually, within } from '../harness/eventually.ts'
import { endProcessesIn, OwnProcess } from '../harness/line-process.ts'
import { createTopic, leaderOf } from '../harness/name-server.ts'
import { programPath } from '../harness/programs.ts'
import { missingTools } from '../support/external-tools.ts'
import { ROOT, runCommand } from '../support/run-command.ts'
import { enterHost, type LinkShape, Links } from './links.ts'
import { compiled } from './native.ts'

export const REPLICAS: readonly string[] = ['n0', 'n1', 'n2']
export const BROKER_NAME = 'broker-a'
export const BALANCER_HOST = '10.0.0.10'
const CLIENT_HOST = '10.0.0.21'
export const NAME_SERVER: string = `${CLIENT_HOST}:9876`
export const GROUP_ADDRESS: string = `${BALANCER_HOST}:10901`
/** For `Links.drop`: the connections between replicas. */
export const PEER_TRAFFIC: readonly string[] = ['tcp sport 40911', 'tcp dport 40911']
/** A delay of syncs that outlasts every test. */
export const HUNG_MS = 3_600_000
const PROBE_PORT = 5557
const PROBE_TIMEOUT_MS = 20_000
const SHOWN_LOG_LINES = 40

// A signal would skip the exit handlers, and leave the namespaces behind.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => process.exit(1))

export interface LabOptions {
  /** Further settings of every replica. */
  readonly settings?: Readonly<Record<string, string>>
  /** HAProxy provides a group address. */
  readonly hasBalancer?: boolean
  /** Preloads the library behind `delaySyncs` and `holdBrokerThread`, which costs system calls. */
  readonly hasProcessFaults?: boolean
  /** In place before the replicas connect. */
  readonly links?: LinkShape
}

/** Why there can be no lab here; false if there can. */
export function noLab(): string | false {
  const noDevice = !existsSync('/dev/net/tun') && 'delayed links need /dev/net/tun'
  return noNamespaces() || missingTools('gcc', 'nft') || noDevice
}

export function hostOf(id: string): string {
  return `10.0.0.${11 + REPLICAS.indexOf(id)}`
}

export function addressOf(id: string): string {
  return `${hostOf(id)}:10911`
}

export function othersThan(id: string): string[] {
  return REPLICAS.filter((other) => other !== id)
}

/** A GET request to the port of a replica's probes and metrics. */
export async function httpGet(id: string, path: string): Promise<{ ok: boolean; text: string }> {
  const response = await fetch(`http://${hostOf(id)}:${PROBE_PORT}${path}`, {
    // The next lab has the same addresses.
    headers: { connection: 'close' },
    signal: AbortSignal.timeout(PROBE_TIMEOUT_MS),
  })
  return { ok: response.ok, text: await response.text() }
}

export class Lab {
  readonly links: Links
  readonly #options: LabOptions
  readonly #network = new Network()
  readonly #directory = mkdtempSync(join(tmpdir(), 'gray-'))
  /** By host. */
  readonly #processes = new Map<string, OwnProcess>()
  readonly #remove = (): void => {
    this.#network.remove()
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 3 })
  }

  private constructor(options: LabOptions) {
    process.once('exit', this.#remove)
    this.#options = options
    const replicas = REPLICAS.map((id) => this.#network.join(id, hostOf(id)))
    this.links = new Links(this.#network, replicas, this.#path('links.log'))
    enterHost(this.#network, this.#network.join('client', CLIENT_HOST).name)
  }

  static async start(options: LabOptions): Promise<Lab> {
    const lab = new Lab(options)
    try {
      await lab.#start()
    } catch (error) {
      process.stderr.write(lab.logs())
      await lab.stop()
      throw error
    }
    return lab
  }

  /** Resolves when one of these replicas leads, and is the master in the routes. */
  leader(among: readonly string[] = REPLICAS): Promise<string> {
    const look = async (): Promise<string | undefined> => {
      const address = await leaderOf(NAME_SERVER, BROKER_NAME)
      const id = among.find((one) => addressOf(one) === address)
      return id !== undefined && (await httpGet(id, '/-/leader')).ok ? id : undefined
    }
    return eventually(look, { what: `a registered leader among ${among}` })
  }

  /** The last term that had a leader. It comes from the logs, which no fault delays. */
  term(): number {
    const lines = REPLICAS.flatMap((id) => [...this.logOf(id).matchAll(/leader in term (\d+)/g)])
    assert.ok(lines.length > 0, 'no log names a term')
    return Math.max(...lines.map(([, term]) => Number(term)))
  }

  async createTopic(topic: string, queues: number): Promise<void> {
    await createTopic(addressOf(await this.leader()), NAME_SERVER, topic, queues)
  }

  delaySyncs(id: string, delayMs: number): void {
    assert.ok(this.#options.hasProcessFaults)
    writeFileSync(this.#path(`${id}.delay`), '', { flag: 'a' })
    truncateSync(this.#path(`${id}.delay`), delayMs)
  }

  holdBrokerThread(id: string): void {
    assert.ok(this.#options.hasProcessFaults)
    writeFileSync(this.#path(`${id}.stuck`), '')
  }

  async kill(id: string): Promise<void> {
    await this.#processes.get(id)?.end('SIGKILL')
    // `heal` starts only what was killed here, so that it hides no crash.
    this.#processes.delete(id)
  }

  /** Ends all faults, and starts the killed replicas. Resolves when all replicas are ready. */
  async heal(): Promise<void> {
    for (const id of REPLICAS) {
      for (const fault of ['delay', 'stuck']) rmSync(this.#path(`${id}.${fault}`), { force: true })
    }
    await this.links.heal()
    await this.#startReplicas()
  }

  /** The log of a replica, of the name server (`client`) or of HAProxy (`balancer`). */
  logOf(host: string): string {
    return readFileSync(this.#path(`${host}.log`), 'utf8')
  }

  /** The last lines of every log, to show after a failure. */
  logs(): string {
    const tail = (host: string) => this.logOf(host).split('\n').slice(-SHOWN_LOG_LINES).join('\n')
    return Array.from(this.#processes.keys(), (host) => `--- ${host}\n${tail(host)}`).join('')
  }

  async stop(): Promise<void> {
    await endProcessesIn(this.#directory)
    process.off('exit', this.#remove)
    this.#remove()
  }

  async #start(): Promise<void> {
    const { hasBalancer, links } = this.#options
    const { code, stderr } = await runCommand(join(ROOT, 'bin/ringledger'), [
      ...['configure', ...REPLICAS.map(hostOf)],
      ...['--name-servers', CLIENT_HOST, '--open', '--dir', this.#directory],
      ...(hasBalancer ? ['--load-balancer', BALANCER_HOST] : []),
    ])
    assert.equal(code, 0, stderr)
    if (links !== undefined) await this.links.shape(links)
    const own = { kvConfigPath: this.#path('kvConfig.json') }
    await this.#serve('client', 'mqnamesrv', 'namesrv.conf', own)
    await this.#startReplicas()
    if (!hasBalancer) return
    this.#network.join('balancer', BALANCER_HOST)
    this.#spawn('balancer', ['haproxy', '-db', '-f', this.#path('haproxy.cfg')], {})
  }

  async #startReplicas(): Promise<void> {
    const start = async (id: string): Promise<void> => {
      if (!this.#processes.has(id)) await this.#startReplica(id)
      const isReady = async (): Promise<true> => {
        const { ok, text } = await httpGet(id, '/-/ready')
        assert.ok(ok, text)
        return true
      }
      await eventually(isReady, { what: `${id} is ready` })
    }
    await Promise.all(REPLICAS.map(start))
  }

  #startReplica(id: string): Promise<void> {
    const settings = {
      storePathRootDir: this.#path(id),
      mappedFileSizeCommitLog: String(64 * 2 ** 20),
      metricsExporterType: 'PROM',
      metricsPromExporterHost: hostOf(id),
      metricsPromExporterPort: String(PROBE_PORT),
      ...this.#options.settings,
    }
    const faults = this.#options.hasProcessFaults && {
      LD_PRELOAD: compiled('slow-process', 'library'),
      RINGLEDGER_SYNC_DELAY: this.#path(`${id}.delay`),
      RINGLEDGER_BROKER_STUCK: this.#path(`${id}.stuck`),
    }
    return this.#serve(id, 'mqbroker', 'broker.conf', settings, { ...faults })
  }

  async #serve(
    host: string,
    command: string,
    file: string,
    settings: Readonly<Record<string, string>>,
    environment: NodeJS.ProcessEnv = {},
  ): Promise<void> {
    const pairs = Object.entries(settings).map((pair) => pair.join('='))
    const line = [process.execPath, programPath(command), '-c', this.#path(file), ...pairs]
    const server = this.#spawn(host, line, { ...environment, RINGLEDGER_READY_FD: '3' })
    const serving = Promise.withResolvers<void>()
    server.readSteps((step) => step === 'serving' && serving.resolve())
    await within(Promise.race([serving.promise, server.ended()]), { what: `${command} on ${host}` })
    assert.ok(server.runs, `${command} on ${host} has exited`)
  }

  #spawn(host: string, line: readonly string[], environment: NodeJS.ProcessEnv): OwnProcess {
    const started = new OwnProcess({
      command: 'ip',
      args: [...this.#network.on(host), ...line],
      env: { ...process.env, ...environment },
      logPath: this.#path(`${host}.log`),
    })
    this.#processes.set(host, started)
    return started
  }

  #path(name: string): string {
    return join(this.#directory, name)
  }
}
