/**
 * The processes of one group, with a member on each server of a lab. The history gets the line
 * about a new process after the old one has ended and before the new one is there.
 */

import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../harness/eventually.ts'
import { OwnProcess } from '../harness/line-process.ts'
import { programPath } from '../harness/programs.ts'
import { layoutOfTurn, type ThreadLayout } from '../harness/thread-layout.ts'
import { ROOT } from '../support/run-command.ts'
import type { ClientsConfig } from './clients.ts'
import type { Lab, LabNode } from './lab.ts'
import type { StoreConfig } from './store-node.ts'

export type Target = ClientsConfig['target']

const PORTS: Readonly<Record<Target, { peers: number; clients: number }>> = {
  engine: { peers: 7001, clients: 7002 },
  broker: { peers: 7011, clients: 7012 },
  store: { peers: 7021, clients: 7022 },
  sqlite: { peers: 7031, clients: 7032 },
}
const EXAMPLES = { store: 'key-value-store.ts', sqlite: 'sqlite-store.ts' }
const BROKER_SEGMENT_BYTES = 64 * 1024 * 1024

export interface MembersOptions {
  readonly target: Target
  readonly lab: Lab
  readonly directory: string
  /** The id of a planted bug. */
  readonly mutation?: string
  /** The directory of the examples. Default: that of the repository. */
  readonly examples?: string | undefined
  /** Called when a process of the node begins; the one before has ended. */
  readonly onStart: (nodeId: string) => void
  /** Called when a process exited unexpectedly or reported something wrong. */
  readonly onProblem: (text: string) => void
}

export function isStore(target: Target): boolean {
  return target in EXAMPLES
}

/** Brokers of both layouts are in one group, and the faults move leadership between them. */
export function layoutOf(lab: Lab, id: string): ThreadLayout {
  return layoutOfTurn(lab.nodes.findIndex((node) => node.id === id))
}

export class Members {
  /** The number of snapshots that replicas of the store have fetched. */
  transfers = 0
  readonly #recovered = new Set<string>()
  readonly #joined = new Set<string>()
  #changes = 0
  readonly #options: MembersOptions
  readonly #processes = new Map<string, OwnProcess>()

  constructor(options: MembersOptions) {
    this.#options = options
    mkdirSync(options.directory, { recursive: true })
  }

  get clientNodes(): ClientsConfig['nodes'] {
    const { lab, target } = this.#options
    const port = PORTS[target].clients
    return lab.nodes.map(({ id, clientHost }) => ({ id, host: clientHost, port }))
  }

  start(id: string): void {
    const { target, lab, directory, mutation, onStart, onProblem } = this.#options
    const hooks = join(ROOT, 'test/bugs/preload.ts')
    const mutate = mutation === undefined ? [] : ['--import', hooks]
    const node = lab.nodes.find((candidate) => candidate.id === id)
    if (node === undefined) throw new Error(`no node ${id}`)
    onStart(id)
    const command = target === 'broker' ? this.#brokerCommand(node) : this.#engineCommand(node)
    const started = new OwnProcess(
      {
        command: 'ip',
        args: [...lab.on(id), process.execPath, ...mutate, ...command],
        cwd: directory,
        env: this.#environment(),
        logPath: join(directory, `${id}.log`),
      },
      target === 'broker' ? undefined : (line) => this.#heard(id, line),
    )
    this.#processes.set(id, started)
    void started.ended().then(() => {
      if (this.#processes.get(id) === started) onProblem(`${target} ${id} ended by itself`)
    })
  }

  async kill(id: string): Promise<void> {
    const killed = this.#processes.get(id)
    this.#processes.delete(id)
    await killed?.end('SIGKILL')
  }

  /** Resolves when every replica of the store has had its state and its vote since its last wipe. */
  async whole(): Promise<void> {
    const { lab, onProblem } = this.#options
    const isWhole = async () => this.#recovered.size === lab.nodes.length || undefined
    await eventually(isWhole, { what: 'the recovery of all replicas' }).catch(({ message }) =>
      onProblem(message),
    )
  }

  async wipe(id: string): Promise<void> {
    await this.kill(id)
    this.#recovered.delete(id)
    rmSync(join(this.#options.directory, id), { recursive: true })
  }

  /** Has the replica `via` remove the replica `id`, and add it again with an empty disk. */
  async replace(id: string, via: string): Promise<void> {
    const change = async (request: object): Promise<void> => {
      const before = this.#changes
      this.#processes.get(via)?.write(JSON.stringify(request))
      const isDone = async () => this.#changes > before || undefined
      await eventually(isDone, { what: JSON.stringify(request) })
    }
    try {
      await change({ remove: id })
      await this.wipe(id)
      this.#joined.add(id)
      this.start(id)
      await change({ add: this.#peers.find((peer) => peer.id === id) })
    } catch (error) {
      this.#options.onProblem((error as Error).message)
    }
  }

  get #peers(): StoreConfig['members'] {
    const { lab, target } = this.#options
    return lab.nodes.map(({ id, peerHost }) => ({ id, host: peerHost, port: PORTS[target].peers }))
  }

  #heard(id: string, line: string): void {
    const { transferred, recovered, changed } = JSON.parse(line)
    if (transferred) this.transfers += 1
    else if (changed) this.#changes += 1
    else if (recovered) this.#recovered.add(id)
    else this.#options.onProblem(`${id}: ${line}`)
  }

  signal(id: string, signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#processes.get(id)?.signal(signal)
  }

  async end(): Promise<void> {
    await Promise.all([...this.#processes.keys()].map((id) => this.kill(id)))
  }

  #environment(): NodeJS.ProcessEnv {
    const { directory, mutation } = this.#options
    if (mutation !== undefined) return { ...process.env, BUG: mutation }
    return { ...process.env, NODE_COMPILE_CACHE: join(directory, '..', 'compiled') }
  }

  #engineCommand({ id, clientHost }: LabNode): string[] {
    const { directory, target, examples = join(ROOT, 'examples') } = this.#options
    const config: StoreConfig = {
      id,
      directory: join(directory, id),
      members: this.#peers,
      clientHost,
      clientPort: PORTS[target].clients,
      example: join(examples, EXAMPLES[target] ?? ''),
      joins: this.#joined.has(id),
    }
    const program = isStore(target) ? 'store-node.ts' : 'node.ts'
    return [join(ROOT, 'test/linear', program), JSON.stringify(config)]
  }

  #brokerCommand({ id, clientHost }: LabNode): string[] {
    const { lab, directory } = this.#options
    const { peers, clients } = PORTS.broker
    const settings = {
      brokerClusterName: 'Linear',
      brokerName: 'Linear',
      brokerIP1: clientHost,
      allowAnonymous: true,
      listenPort: clients,
      storePathRootDir: join(directory, id),
      enableDLegerCommitLog: true,
      dLegerGroup: 'Linear',
      dLegerPeers: lab.nodes.map((node) => `${node.id}-${node.peerHost}:${peers}`).join(';'),
      dLegerSelfId: id,
      mappedFileSizeCommitLog: BROKER_SEGMENT_BYTES,
      threads: layoutOf(lab, id),
    }
    const path = join(directory, `${id}.conf`)
    const lines = Object.entries(settings).map((pair) => pair.join('='))
    writeFileSync(path, `${lines.join('\n')}\n`)
    // A deliberate bug is planted in the sources.
    const sources = join(ROOT, 'packages/cli/bin/mqbroker.mjs')
    return [this.#options.mutation === undefined ? programPath('mqbroker') : sources, '-c', path]
  }
}
