/**
 * An operator with a machine of his own and three empty servers, all with systemd, who types what
 * docs/operate/three-servers.md says.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { eventually } from '../harness/eventually.ts'
import { packTarball } from '../pack/tarball.ts'
import { Network } from './namespaces.ts'
import { commandsOf } from './page.ts'
import { SystemdServer } from './systemd-server.ts'

/** Both only note their arguments. The test then does on the servers what these ask for. */
const REMOTE_TOOLS = `for tool in scp ssh; do
  printf '#!/bin/sh\\necho %s "$@" >>/run/remote\\n' $tool >/usr/local/bin/$tool
  chmod +x /usr/local/bin/$tool
done`
const LOG = "journalctl --no-pager --lines 60 --unit 'ringledger-*'"
const WELL = /^The cluster is healthy: 3 brokers respond\.$/m
const EMPTY = '! id ringledger && test ! -e /opt/ringledger -a ! -e /etc/ringledger'

export class Operator {
  directory = ''
  desk!: SystemdServer
  servers: SystemdServer[] = []
  /** The address of each DNS name. Empty without `useNames`. */
  readonly #addresses = new Map<string, string>()
  readonly #machines: SystemdServer[] = []
  #network: Network | undefined
  #tarball = ''

  async boot(): Promise<void> {
    this.directory = mkdtempSync(join(tmpdir(), 'operator-'))
    this.#network = new Network()
    this.#tarball = await packTarball(this.directory)
    const booting = [0, 1, 2].map((at) => this.newServer(`n${at}`, `10.0.0.1${at + 1}`))
    const desk = this.newServer('desk', '10.0.0.21')
    ;[this.desk, ...this.servers] = await Promise.all([desk, ...booting])
    await this.type(this.desk, REMOTE_TOOLS)
  }

  async remove(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.remove()))
    this.#network?.remove()
    if (this.directory !== '') rmSync(this.directory, { recursive: true, force: true })
  }

  /** Gives each machine a DNS name that is not its host name. */
  async useNames(): Promise<void> {
    for (const [at, { address }] of this.#machines.entries()) {
      this.#addresses.set(`mq-${at}.shop.test`, address)
    }
    const { desk } = this
    desk.copyIn(join(import.meta.dirname, 'dns-server.ts'), '/root/dns-server.ts')
    const records = Array.from(this.#addresses, (record) => record.join('=')).join(' ')
    await this.type(desk, `systemd-run node /root/dns-server.ts ${desk.address} ${records}`)
    const resolver = `rm -f /etc/resolv.conf && echo nameserver ${desk.address} >/etc/resolv.conf`
    for (const machine of this.#machines) await this.type(machine, resolver)
    await eventually(() => this.type(desk, `getent hosts ${this.hostOf(desk)}`), { what: 'DNS' })
  }

  /** What the operator calls a machine. */
  hostOf({ address }: SystemdServer): string {
    return this.#addresses.entries().find(([, one]) => one === address)?.[0] ?? address
  }

  /** A machine with the tarball in /root, which an upgrade needs. */
  readonly newServer = async (name: string, address: string): Promise<SystemdServer> => {
    const server = new SystemdServer(this.#network as Network, name, address, this.directory)
    this.#machines.push(server)
    await server.boot()
    server.copyIn(this.#tarball, `/root/${basename(this.#tarball)}`)
    return server
  }

  readonly type = async (server: SystemdServer, commands: string): Promise<string> => {
    const { code, stdout, stderr } = await server.run(`set -e\n${commands}`)
    const log = code === 0 ? '' : (await server.run(LOG)).stdout
    assert.equal(code, 0, `${server.name}: ${commands}\n${stdout}${stderr}${log}`)
    return stdout
  }

  /** What an administrator types after he has loaded the addresses and keys. */
  readonly administer = (server: SystemdServer, commands: string): Promise<string> => {
    return this.type(server, `. /etc/ringledger/admin.env\n${commands}`)
  }

  /** Copies a folder from one machine to another. */
  readonly carry = (from: SystemdServer, path: string, to: SystemdServer, target: string): void => {
    const between = join(mkdtempSync(join(this.directory, 'carried-')), 'folder')
    from.copyOut(path, between)
    to.copyIn(between, target)
    rmSync(between, { recursive: true })
  }

  /** As the manual says: continue when nobody is down or behind. */
  readonly well = async (server: SystemdServer): Promise<void> => {
    const look = async () => WELL.test(await this.administer(server, 'mqadmin doctor')) || undefined
    await eventually(look, { what: 'that all is well', pauseMs: 500 })
  }

  /** `beforeInstall` runs when the files are generated, and no server has them yet. */
  async followPage(
    adapt: (commands: string) => string,
    beforeInstall: () => Promise<unknown> = async () => {},
  ): Promise<void> {
    const withHosts = (text: string): string =>
      this.servers.reduce((all, one) => all.replaceAll(one.address, this.hostOf(one)), text)
    const blocks = commandsOf('three-servers.md', 'Install').map(withHosts).map(adapt)
    const [install = '', check = '', cleanUp = '', ...more] = blocks
    assert.deepEqual(more, [])

    await this.type(this.desk, install)
    await beforeInstall()
    const [first = '', second = '', last = ''] = await this.#reachServers()
    const missing = withHosts('Next: install on the other hosts.* 10.0.0.13:10911')
    for (const said of [first, second]) assert.match(said, new RegExp(missing))
    assert.match(last, /^Next: create users/m)

    const [, leader = ''] = /broker-a +0 +(\S+):10911/.exec(last) ?? []
    const body = /sendMessage .* -p (\S+)/.exec(check)?.[1]
    assert.match(
      await this.type(this.#serverAt(leader), check),
      new RegExp(`SEND_OK.* ${body}$`, 'ms'),
    )

    await this.type(this.desk, cleanUp)
    await this.#reachServers()
    const secret = (
      await this.administer(this.#serverAt(leader), 'echo $ROCKETMQ_SECRET_KEY')
    ).trim()
    for (const server of this.servers) {
      // The machine's own home directory shows through, and is large.
      const search = `test ! -e cluster && grep -rlF -e ${secret} package /etc/ringledger /etc/systemd`
      assert.match(await this.type(server, search), /^(\/etc\/ringledger\/.*\n)+$/)
    }
    await this.well(this.#serverAt(leader))
  }

  /** Does what `scp` and `ssh` have noted, and returns the output of each `ssh`. */
  async #reachServers(): Promise<string[]> {
    const { desk } = this
    const lines = await this.type(desk, 'cat /run/remote && rm /run/remote')
    const outputs: string[] = []
    for (const line of lines.trim().split('\n')) {
      const [, paths, target = ''] = /^scp -r (.+) root@(\S+):$/.exec(line) ?? []
      for (const path of paths?.split(' ') ?? []) {
        this.carry(desk, `/root/${path}`, this.#serverAt(target), `/root/${path}`)
      }
      if (paths !== undefined) continue
      const [, host = '', command = ''] = /^ssh root@(\S+) (.+)/.exec(line) ?? assert.fail(line)
      const server = this.#serverAt(host)
      if (command.includes(' install ')) {
        assert.match(await this.type(server, `${command} --dry-run`), /Nothing has changed/)
        await this.type(server, EMPTY)
      }
      outputs.push(await this.type(server, command))
    }
    return outputs
  }

  #serverAt(host: string): SystemdServer {
    const address = this.#addresses.get(host) ?? host
    return this.servers.find((one) => one.address === address) ?? assert.fail(`no server "${host}"`)
  }
}
