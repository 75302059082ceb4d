/**
 * Two sites with users and TLS, operated with the commands of docs/operate/standby.md. Only their
 * directories are replaced, because the hosts share one file system.
 */
import assert from 'node:assert/strict'
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { RaftGroupView } from '@ringledger/engine/membership-steps'
import { makeSelfSigned, type RequestInit } from '@ringledger/network'
import { parseJsonBody, type RemotingCommand, RequestCode } from '@ringledger/protocol'
import { commandsOf } from '../deploy/page.ts'
import { noLab } from '../gray/lab.ts'
import { enterHost } from '../gray/links.ts'
import { eventually, within } from '../harness/eventually.ts'
import { endProcessesIn, OwnProcess } from '../harness/line-process.ts'
import { programPath } from '../harness/programs.ts'
import { type Access, withClient } from '../harness/queue-reads.ts'
import { accepted } from '../load/load.ts'
import { missingTools } from '../support/external-tools.ts'
import { runCommand } from '../support/run-command.ts'
import { EAST, SITES, type Site, SiteNetwork, WEST } from './sites.ts'

const TIMEOUT_MS = 20_000
const SHOWN_LOG_LINES = 30
const EXTRA_SETTINGS = `mappedFileSizeCommitLog=${64 * 2 ** 20}\n`

/** Why there can be no lab here; false if there can. */
export function noSiteLab(): string | false {
  return noLab() || missingTools('haproxy', 'java', 'mvn')
}

/** A block of commands below a heading of the guide. */
export function guide(heading: string, block = 0): string {
  return commandsOf('standby.md', heading)[block] ?? assert.fail(`no commands below ${heading}`)
}

export async function withSiteLab(use: (lab: SiteLab) => Promise<void>): Promise<void> {
  const lab = new SiteLab()
  const remove = (): void => {
    lab.network.remove()
    rmSync(lab.path(), { recursive: true, force: true, maxRetries: 3 })
  }
  process.once('exit', remove)
  try {
    await lab.network.connect(lab.path('link.log'))
    await use(lab)
  } catch (error) {
    process.stderr.write(lab.logs())
    throw error
  } finally {
    await endProcessesIn(lab.path())
    process.off('exit', remove)
    remove()
  }
}

export class SiteLab {
  readonly network: SiteNetwork = new SiteNetwork()
  readonly #directory = mkdtempSync(join(tmpdir(), 'standby-'))
  /** By `host-program`. */
  readonly #processes = new Map<string, OwnProcess>()
  readonly #environment: NodeJS.ProcessEnv

  constructor() {
    const { cert, key } = makeSelfSigned('sites')
    const [certPath, keyPath] = [this.path('tls.pem'), this.path('tls.key')]
    writeFileSync(certPath, cert)
    writeFileSync(keyPath, key)
    const ports = ['server', 'peer'].map(
      (side) =>
        `-Dtls.${side}.mode=enforcing -Dtls.${side}.certPath=${certPath} -Dtls.${side}.keyPath=${keyPath}`,
    )
    const client = `-Dtls.enable=true -Dtls.client.trustCertPath=${certPath}`
    this.#environment = { ...process.env, JAVA_OPT: `${client} ${ports.join(' ')}` }
  }

  path(...names: string[]): string {
    return join(this.#directory, ...names)
  }

  /** The administrator's. */
  get access(): Required<Access> {
    const text = readFileSync(this.path(EAST.brokers[0], 'etc/admin.env'), 'utf8')
    const [, secretKey = ''] = /SECRET_KEY=(\S+)/.exec(text) ?? []
    return { isSecure: true, credentials: { accessKey: 'admin', secretKey } }
  }

  /** The guide's setup of a new cluster. */
  async setUp(): Promise<void> {
    await this.run(EAST.brokers[0], guide('A new cluster'))
    for (const site of SITES) this.install(site)
    await Promise.all(SITES.map((site) => this.start(site)))
    await this.leaders(EAST)
    await this.run(WEST.brokers[0], guide('Starting replication'))
  }

  /** Copies the site's folder to its hosts. */
  install({ name, brokers, balancer }: Site): void {
    const folder = this.path('sites', name)
    for (const host of [...brokers, balancer]) {
      mkdirSync(this.path(host, 'etc'), { recursive: true })
      for (const file of readdirSync(folder)) {
        // Derived files have the paths of the host from which they were taken.
        const text = readFileSync(join(folder, file), 'utf8').replaceAll(
          this.path(EAST.brokers[0]),
          this.path(host),
        )
        const extra =
          text.includes('dLegerPeers=') && !text.includes(EXTRA_SETTINGS) ? EXTRA_SETTINGS : ''
        writeFileSync(this.path(host, 'etc', file), this.#withPaths(host, text) + extra)
      }
    }
  }

  async start({ brokers, balancer }: Site): Promise<void> {
    await Promise.all(brokers.map((host) => this.#serve(host, 'mqnamesrv', 'namesrv.conf')))
    await Promise.all(brokers.map((host) => this.#serve(host, 'mqbroker', 'broker.conf')))
    this.spawn(balancer, 'haproxy', [
      'haproxy',
      '-db',
      '-f',
      this.path(balancer, 'etc/haproxy.cfg'),
    ])
  }

  /** To the site's brokers, name servers and load balancer. */
  signal({ brokers, balancer }: Site, signal: NodeJS.Signals): void {
    for (const [name, server] of this.#processes) {
      if ([...brokers, balancer].some((host) => name.startsWith(`${host}-`))) server.signal(signal)
    }
  }

  brokerAt(host: string): OwnProcess {
    return this.#processes.get(`${host}-mqbroker`) ?? assert.fail(`${host} has no broker`)
  }

  /** Runs commands as an administrator who confirms every prompt, and returns their output. */
  async run(host: string, commands: string): Promise<string> {
    let output = ''
    for (const line of commands.replaceAll('\\\n', '').trim().split('\n')) {
      const [, action] = /^systemctl (\w+) ringledger-broker$/.exec(line) ?? []
      if (action === undefined) output += await this.#runInShell(host, line)
      if (action === 'stop' || action === 'restart') await this.brokerAt(host).end('SIGTERM')
      if (action === 'start' || action === 'restart')
        await this.#serve(host, 'mqbroker', 'broker.conf')
    }
    return output
  }

  /** New connections of this process then start in the site. */
  enter({ client }: Site): void {
    enterHost(this.network, client)
  }

  async fenced(host: string): Promise<void> {
    const isFenced = async (): Promise<true | undefined> =>
      globSync(this.path(host, 'data/*/*/ringledger-fenced')).length === this.#groupCount ||
      undefined
    await eventually(isFenced, { what: `the fencing of ${host}` })
  }

  /** Enters the site, and returns the addresses of the leaders once they serve there. */
  leaders(site: Site): Promise<string[]> {
    this.enter(site)
    const ports = [10911, 10921].slice(0, this.#groupCount)
    const leaderAt = async (address: string): Promise<string> => {
      await this.ask(address, { code: RequestCode.CONTROLLER_GET_METADATA_INFO })
      return address
    }
    const find = (port: number) =>
      Promise.any(site.brokers.map((host) => leaderAt(`${host}:${port}`)))
    return eventually(() => Promise.all(ports.map(find)), { what: `the leaders in ${site.name}` })
  }

  ask(address: string, request: RequestInit): Promise<RemotingCommand> {
    return withClient(
      address,
      (client) => client.request(request, TIMEOUT_MS).then(accepted),
      this.access,
    )
  }

  /** Repeats the requests, because a new broker group soon moves to its preferred leader. */
  async askLeaders(site: Site, requests: readonly RequestInit[]): Promise<void> {
    const askAll = async (): Promise<true> => {
      for (const leader of await this.leaders(site)) {
        for (const request of requests) await this.ask(leader, request)
      }
      return true
    }
    await eventually(askAll, { what: `requests to the leaders in ${site.name}` })
  }

  /** The membership as `n0 n1 (n3)`, with learners in parentheses. */
  async membersAt(address: string): Promise<string> {
    const { body } = await this.ask(address, { code: RequestCode.GET_MEMBERS })
    const members = (parseJsonBody(body) as RaftGroupView).members.toSorted((left, right) =>
      left.id.localeCompare(right.id),
    )
    return members.map(({ id, votes }) => (votes ? id : `(${id})`)).join(' ')
  }

  spawn(
    host: string,
    name: string,
    words: readonly string[],
    onLine?: (line: string) => void,
  ): OwnProcess {
    const args = [...this.network.on(host), ...words]
    const env = { ...this.#environment, RINGLEDGER_READY_FD: '3' }
    const started = new OwnProcess(
      { command: 'ip', args, env, logPath: this.path(`${host}-${name}.log`) },
      onLine,
    )
    this.#processes.set(`${host}-${name}`, started)
    return started
  }

  /** The last lines of every log, to show after a failure. */
  logs(): string {
    const tail = (name: string) =>
      readFileSync(this.path(name), 'utf8').split('\n').slice(-SHOWN_LOG_LINES)
    const names = readdirSync(this.#directory).filter((name) => name.endsWith('.log'))
    return names.map((name) => `--- ${name}\n${tail(name).join('\n')}`).join('')
  }

  get #groupCount(): number {
    return existsSync(this.path('sites/east/broker-b.conf')) ? 2 : 1
  }

  async #runInShell(host: string, line: string): Promise<string> {
    const script = [
      `mqadmin() { "${process.execPath}" "${programPath('mqadmin')}" "$@" < <(yes yes); }`,
      `ringledger() { "${process.execPath}" "${programPath('quick-start')}" "$@"; }`,
      this.#withPaths(host, `[ ! -d /etc/ringledger ] || . /etc/ringledger/admin.env\n${line}`),
    ]
    const words = [...this.network.on(host), 'bash', '-c', script.join('\n')]
    const { code, stdout, stderr } = await within(
      runCommand('ip', words, { env: this.#environment }),
      { what: line },
    )
    const record = `${new Date().toISOString()} ${host}: ${line}\n${stderr}${stdout}`
    writeFileSync(this.path('commands.log'), record, { flag: 'a' })
    assert.equal(code, 0, record)
    return stderr + stdout
  }

  #withPaths(host: string, text: string): string {
    return text
      .replaceAll(' /root/', ` ${this.#directory}/`)
      .replaceAll('/etc/ringledger', this.path(host, 'etc'))
      .replaceAll('/var/lib/ringledger', this.path(host, 'data'))
  }

  async #serve(host: string, program: string, file: string): Promise<void> {
    const server = this.spawn(host, program, [
      process.execPath,
      programPath(program),
      '-c',
      this.path(host, 'etc', file),
    ])
    const listening = Promise.withResolvers<string>()
    server.readSteps(listening.resolve)
    await within(Promise.race([listening.promise, server.ended()]), {
      what: `${program} on ${host}`,
    })
    assert.ok(server.runs, `${program} on ${host} has exited`)
  }
}
