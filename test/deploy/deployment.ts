/** Runs what `ringledger configure` writes on servers with addresses of their own. */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Owner } from '../harness/client-test.ts'
import { eventually } from '../harness/eventually.ts'
import { OwnProcess } from '../harness/line-process.ts'
import { programPath } from '../harness/programs.ts'
import { ROOT, runCommand } from '../support/run-command.ts'
import { Network, type Server } from './namespaces.ts'
import { ServerProcess } from './server-process.ts'

const CLIENT_PROGRAM = join(ROOT, 'test/deploy/client.ts')
const ATTEMPTS = 200
const ADDRESSES = ['10.0.0.11', '10.0.0.12', '10.0.0.13', '10.0.0.14', '10.0.0.15']
/** Two data replicas at each of two sites. The third site has the witness. */
export const SITES: readonly (readonly string[])[] = [['n0', 'n1'], ['n2', 'n3'], ['n4']]
const WITNESS = 'n4'
export const CLIENT: Server = { name: 'client', address: '10.0.0.21' }
export const NAME_SERVERS = '10.0.0.11:9876;10.0.0.12:9876;10.0.0.13:9876'
/** The floating IP, or the host of the load balancer. */
export const GROUP_HOST = '10.0.0.10'
/** Runs a command with a hosts file of its own; `ip netns exec` has made its mounts private. */
const WITH_HOSTS = 'mount --bind "$0" /etc/hosts && exec "$@"'
/** Runs a command on a host of this name, from which a replica knows its id. */
const NAMED = ['unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"']

/** The hosts of `balanced-relays`. */
export const RELAYS: readonly Server[] = [
  { name: 'relay0', address: '10.0.0.31' },
  { name: 'relay1', address: '10.0.0.32' },
]
const RELAY_UNIT = join(ROOT, 'deploy/systemd/relay/ringledger-relay.service')

/** What provides the group address. */
export type Front = 'keepalived' | 'haproxy' | 'balanced-relays'
const FRONT_OPTIONS: Readonly<Record<Front, readonly string[]>> = {
  keepalived: ['--floating-ip', GROUP_HOST],
  haproxy: ['--load-balancer', GROUP_HOST],
  'balanced-relays': [
    '--load-balancer',
    GROUP_HOST,
    '--relay',
    RELAYS.map(({ address }) => address).join(),
  ],
}

export class Deployment {
  readonly servers: readonly Server[]
  readonly network: Network = new Network()
  readonly directory: string = mkdtempSync(join(tmpdir(), 'three-servers-'))
  readonly #front: Front | undefined
  /** By server: the address of its host name. Empty if the files have addresses. */
  readonly #names = new Map<string, string>()
  /** By server and command. */
  readonly #processes = new Map<string, ServerProcess>()

  private constructor(front: Front | undefined, hasSites: boolean) {
    this.#front = front
    this.servers = ADDRESSES.slice(0, hasSites ? 5 : 3).map((address, at) =>
      this.network.join(`n${at}`, address),
    )
    this.network.join(CLIENT.name, CLIENT.address)
  }

  /** Resolves when all brokers serve: three, or those of `SITES`. They end with the owner. */
  static async start(
    owner: Owner,
    front?: Front,
    { usesNames = false, hasSites = false }: { usesNames?: boolean; hasSites?: boolean } = {},
  ): Promise<Deployment> {
    const deployment = new Deployment(front, hasSites)
    owner.after(() => deployment.#end())
    if (usesNames)
      for (const { name, address } of deployment.servers) deployment.#resolve(name, address)
    const names = deployment.servers.map(({ name }) => name)
    await Promise.all(names.map((name) => deployment.#configure(name)))
    await Promise.all(
      names.map((name) => deployment.#run(name, 'mqnamesrv', 'namesrv.conf').reached('listening')),
    )
    await Promise.all(names.map((name) => deployment.startBroker(name)))
    if (front === 'keepalived') for (const name of names) deployment.#startKeepalived(name)
    if (front === 'balanced-relays') {
      for (const { name, address } of RELAYS) deployment.network.join(name, address)
      await Promise.all(RELAYS.map(({ name }) => deployment.startRelay(name)))
    }
    if (front === 'haproxy' || front === 'balanced-relays') deployment.#startHaproxy()
    return deployment
  }

  async startBroker(name: string): Promise<void> {
    await this.#run(name, 'mqbroker', 'broker.conf').reached('serving')
  }

  /** Runs the command line of the systemd unit. Resolves when the relay has found the leader. */
  async startRelay(name: string): Promise<void> {
    const [, command] =
      /^ExecStart=\/opt\/ringledger(.*)/m.exec(readFileSync(RELAY_UNIT, 'utf8')) ?? []
    const script = `set -af; . "$0"; exec "$1"${command}`
    const line = ['sh', '-c', script, join(this.directory, 'n0/relay.env'), ROOT]
    await this.#spawn(name, 'relay', line).reached('serving')
  }

  async killRelay(name: string): Promise<void> {
    await this.#processes.get(`${name} relay`)?.stop('SIGKILL')
  }

  /** With `usesNames`: a running server gets another address, and its name follows. */
  move(name: string, address: string): void {
    this.network.move(name, address)
    this.#resolve(name, address)
  }

  async killBroker(name: string): Promise<void> {
    await this.#processes.get(`${name} mqbroker`)?.stop('SIGKILL')
  }

  /** Stops all processes of a server. Its kernel still accepts connections, and closes none. */
  freeze(name: string): void {
    this.#signal(name, 'SIGSTOP')
  }

  thaw(name: string): void {
    this.#signal(name, 'SIGCONT')
  }

  #signal(name: string, signal: NodeJS.Signals): void {
    for (const [key, process] of this.#processes) {
      if (key.startsWith(`${name} `)) process.signal(signal)
    }
  }

  /**
   * Resolves with the leader's server once all replicas are ready, and the group address leads
   * there without a detour.
   */
  settled(): Promise<Server> {
    const look = async (): Promise<Server | undefined> => {
      let leader: Server | undefined
      for (const server of this.servers) {
        if (!(await this.#probe(server, 'ready'))) return undefined
        if (await this.#probe(server, 'leader')) leader = server
      }
      return leader !== undefined && (await this.#isFronted(leader)) ? leader : undefined
    }
    return eventually(look, { what: 'the group address at the leader', pauseMs: 200 })
  }

  /** Waits for all name servers first: one that was cut off learns of the leader later. */
  async createTopic(topic: string): Promise<void> {
    const { address } = await this.settled()
    const leads = new RegExp(`broker-a\\s+0\\s+${address}:`)
    for (const nameServer of NAME_SERVERS.split(';')) {
      const look = async () =>
        leads.test(await this.#admin(nameServer, 'clusterList', '--own-addresses')) || undefined
      await eventually(look, { what: `the leader at ${nameServer}` })
    }
    await this.admin('updateTopic', '-c', 'DefaultCluster', '-t', topic)
  }

  /** Broker ids by address. Asks again until `accept` returns true, a limited number of times. */
  async clusterUntil(accept: (ids: Map<string, number>) => boolean): Promise<Map<string, number>> {
    let ids = new Map<string, number>()
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const table = await this.admin('clusterList', '--own-addresses')
      const rows = table.matchAll(/broker-a\s+(\d+)\s+([\d.]+):10911/g)
      ids = new Map([...rows].map(([, id, address]) => [address ?? '', Number(id)]))
      if (accept(ids)) return ids
    }
    return assert.fail(`the cluster table stays ${JSON.stringify([...ids])}`)
  }

  /** `mqadmin` on the client's server. */
  admin(...args: string[]): Promise<string> {
    return this.#admin(NAME_SERVERS, ...args)
  }

  async #admin(nameServers: string, ...args: string[]): Promise<string> {
    const admin = [process.execPath, programPath('mqadmin')]
    const line = [...this.network.on(CLIENT.name), ...admin, ...args, '-n', nameServers]
    const { code, stdout, stderr } = await runCommand('ip', line)
    assert.equal(code, 0, stderr)
    return stdout
  }

  /** `client.ts` on a server. */
  client(context: Owner, on: string, ...args: string[]): DrivenClient {
    const client = new DrivenClient(
      [...this.network.on(on), process.execPath, CLIENT_PROGRAM, ...args],
      join(this.directory, `client-${on}.log`),
    )
    context.after(() => client.end())
    return client
  }

  load(context: Owner, topic: string): DrivenClient {
    return this.client(context, CLIENT.name, 'load', NAME_SERVERS, topic)
  }

  /** In place: the servers have this very file mounted. */
  #resolve(name: string, address: string): void {
    const lines = Array.from(this.#names.set(name, address), ([one, at]) => `${at} ${one}.test\n`)
    writeFileSync(join(this.directory, 'hosts'), `127.0.0.1 localhost\n${lines.join('')}`)
  }

  /** The arguments of `ip` that run a command on a server. */
  #on(name: string): string[] {
    const hosts =
      this.#names.size === 0
        ? []
        : ['sh', '-c', WITH_HOSTS, join(this.directory, 'hosts'), ...NAMED, name]
    return [...this.network.on(name), ...hosts]
  }

  /** The files of a server, with another data directory. */
  async #configure(name: string): Promise<void> {
    const own = join(this.directory, name)
    const front = this.#front === undefined ? [] : FRONT_OPTIONS[this.#front]
    const hosts = this.servers.map((one) =>
      this.#names.size === 0 ? one.address : `${one.name}.test`,
    )
    const witness = this.servers.some((one) => one.name === WITNESS) ? ['--witness', WITNESS] : []
    const words = ['configure', ...hosts, ...front, ...witness, '--open', '--dir', own]
    const line = [...this.#on(name), join(ROOT, 'bin/ringledger'), ...words]
    const { code, stderr } = await runCommand('ip', line)
    assert.equal(code, 0, stderr)
    for (const file of readdirSync(own)) {
      const path = join(own, file)
      writeFileSync(path, readFileSync(path, 'utf8').replaceAll('/var/lib/ringledger', own))
    }
  }

  #run(name: string, command: string, file: string): ServerProcess {
    const config = join(this.directory, name, file)
    const own = command === 'mqbroker' && this.#names.size > 0 ? [`brokerIP1=${name}.test`] : []
    return this.#spawn(name, command, [
      process.execPath,
      programPath(command),
      '-c',
      config,
      ...own,
    ])
  }

  #startKeepalived(name: string): void {
    const own = (file: string): string => join(this.directory, name, file)
    const files = ['-f', own('keepalived.conf'), '-p', own('main.pid'), '-r', own('vrrp.pid')]
    const flags = ['--dont-fork', '--vrrp', '--log-console', '--no-syslog']
    this.#spawn(name, 'keepalived', ['keepalived', ...flags, ...files])
  }

  #startHaproxy(): void {
    const { name } = this.network.join('balancer', GROUP_HOST)
    this.#spawn(name, 'haproxy', ['haproxy', '-db', '-f', join(this.directory, 'n0/haproxy.cfg')])
  }

  #spawn(name: string, command: string, line: readonly string[]): ServerProcess {
    const started = new ServerProcess('ip', [...this.#on(name), ...line])
    this.#processes.set(`${name} ${command}`, started)
    return started
  }

  async #probe({ name }: Server, path: string): Promise<boolean> {
    const curl = ['curl', '-qsf', '--noproxy', '*', `http://127.0.0.1:5557/-/${path}`]
    return (await runCommand('ip', [...this.network.on(name), ...curl])).code === 0
  }

  async #isFronted(leader: Server): Promise<boolean> {
    // A relay holds requests until it has found the leader.
    if (this.#front === 'balanced-relays') return true
    for (const [at, server] of this.servers.entries()) {
      if (server.name === WITNESS) continue
      const isLeader = server === leader
      if (this.#front === 'keepalived') {
        const { stdout } = await runCommand('ip', [
          ...this.network.on(server.name),
          'ip',
          'address',
        ])
        if (stdout.includes(`${GROUP_HOST}/`) !== isLeader) return false
      } else {
        const log = this.#processes.get('balancer haproxy')?.log ?? ''
        const states = log.match(new RegExp(`broker-a/n${at} is (UP|DOWN|stopping)`, 'g')) ?? []
        // HAProxy begins with all servers up, and calls a follower that it drains "stopping".
        if ((states.at(-1)?.endsWith('UP') ?? true) !== isLeader) return false
      }
    }
    return true
  }

  async #end(): Promise<void> {
    // A killed keepalived would leave its child to end later, in a directory that is gone.
    const stops = Array.from(this.#processes, ([key, process]) => {
      return process.stop(key.endsWith('keepalived') ? 'SIGTERM' : 'SIGKILL')
    })
    await Promise.all(stops)
    this.network.remove()
    rmSync(this.directory, { recursive: true, force: true })
  }
}

/** A client process that writes lines of JSON. */
export class DrivenClient {
  readonly #process: OwnProcess
  readonly #said: Record<string, unknown>[] = []
  readonly #logPath: string
  #wake: () => void = () => {}

  constructor(line: readonly string[], logPath: string) {
    this.#logPath = logPath
    this.#process = new OwnProcess({ command: 'ip', args: line, logPath }, (text) => {
      this.#said.push(JSON.parse(text))
      this.#wake()
    })
    void this.#process.ended().then(() => this.#wake())
  }

  /** Writes `line` to it and resolves with the next line that it writes. */
  async request(line = ''): Promise<Record<string, unknown>> {
    if (line !== '') this.#process.write(line)
    while (this.#said.length === 0) {
      if (!this.#process.runs) throw new Error(readFileSync(this.#logPath, 'utf8'))
      await new Promise<void>((resolve) => {
        this.#wake = resolve
      })
    }
    return this.#said.shift() ?? {}
  }

  async end(): Promise<void> {
    await this.#process.end('SIGKILL')
  }
}

export function leaderOf(ids: ReadonlyMap<string, number>): string | undefined {
  return [...ids].find(([, id]) => id === 0)?.[0]
}
