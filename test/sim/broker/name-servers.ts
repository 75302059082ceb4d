/** The name servers of a run. A restart loses their routes, but not their KV configuration. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Credentials } from '@ringledger/protocol'
import { loadNameServerConfig } from '../../../packages/config/src/name-server-config.ts'
import { runNameServer } from '../../../packages/name-server/src/index.ts'
import { KvConfig } from '../../../packages/name-server/src/kv.ts'
import { type Log, silentLog } from '../../../packages/name-server/src/log.ts'
import { Host, Thread } from './event-loop.ts'
import { pick } from './settings.ts'
import type { Wires } from './sockets.ts'

interface Server {
  thread: Thread
  /** Stands in for its file. */
  kv: KvConfig
  users?: readonly Credentials[] | undefined
  /** Its namesrv.conf. Without one, it starts with the same settings every time. */
  configFile?: string
}

export class NameServers {
  readonly addresses: readonly string[]
  /** Set it before `start`. */
  log: Log = silentLog
  readonly #wires: Wires
  readonly #servers: readonly Server[]

  constructor(wires: Wires, addresses: readonly string[]) {
    this.addresses = addresses
    this.#wires = wires
    this.#servers = addresses.map((address) => {
      const thread = new Thread(new Host(address.split(':')[0] as string))
      return { thread, kv: KvConfig.open(undefined) }
    })
  }

  /** Before `start`: gives each a real namesrv.conf, which keeps its changed settings. */
  attachConfigFiles(directory: string): void {
    for (const server of this.#servers) {
      server.configFile = join(directory, `${server.thread.host.address}-namesrv.conf`)
      writeFileSync(server.configFile, 'orderMessageEnable=true\nallowAnonymous=true\n')
    }
  }

  start(): void {
    for (const server of this.#servers) this.#restart(server, 0)
  }

  restartOne(downMs: number): void {
    const servers = this.#servers
    const server = servers.length === 1 ? servers[0] : pick(this.#wires.loop.random, servers)
    this.#restart(server as Server, downMs)
  }

  restartAt(address: string, downMs: number): void {
    this.#restart(this.#servers[this.addresses.indexOf(address)] as Server, downMs)
  }

  /** Restarts it with these users in its namesrv.conf. */
  configureAt(address: string, users: Server['users']): void {
    const server = this.#servers[this.addresses.indexOf(address)] as Server
    server.users = users
    this.#restart(server, 0)
  }

  /** A new host with an empty disk. */
  replaceAt(address: string): void {
    const server = this.#servers[this.addresses.indexOf(address)] as Server
    server.kv = KvConfig.open(undefined)
    this.#restart(server, 0)
  }

  #restart(server: Server, downMs: number): void {
    const { loop } = this.#wires
    const { host } = server.thread
    server.thread.isDead = true
    server.thread = new Thread(host)
    server.thread.stalledUntilMs = loop.nowMs + downMs
    this.#wires.closeAll(host, 0)
    loop.spawn(server.thread, () => {
      const { open } = KvConfig
      KvConfig.open = () => server.kv
      const { users, configFile } = server
      const { settings } = configFile
        ? loadNameServerConfig(configFile).options
        : { settings: { orderMessageEnable: true } }
      const started = runNameServer({ settings, users, configStorePath: configFile, log: this.log })
      KvConfig.open = open
      return started
    })
  }
}
