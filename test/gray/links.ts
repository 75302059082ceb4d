/**
 * The network of a lab: distance and bandwidth between replicas, and firewall rules. Invariant:
 * only the namespaces of its `Network` are changed.
 */
import { readFileSync } from 'node:fs'
import type { Network, Server } from '../deploy/namespaces.ts'
import { OwnProcess } from '../harness/line-process.ts'
import { compiled } from './native.ts'

const DEVICE = 'wan0'
/** The kernel's default would drop packets while the delay line waits for a core. */
const QUEUE_PACKETS = 10_000

export interface LinkShape {
  readonly roundTripMs: number
  /** What each replica can send to all others together. Default: no limit. */
  readonly megabitsPerSecond?: number
}

/** Moves the main thread of this process onto a host, permanently. Child processes follow it. */
export function enterHost(network: Network, name: string): void {
  process.env.RINGLEDGER_NAMESPACE = network.pathOf(name)
  process.dlopen({ exports: {} }, compiled('enter-namespace', 'library'))
}

export class Links {
  readonly #network: Network
  readonly #replicas: readonly Server[]
  readonly #logPath: string
  readonly #firewalled = new Set<string>()
  #delayLine: OwnProcess | undefined

  constructor(network: Network, replicas: readonly Server[], logPath: string) {
    this.#network = network
    this.#replicas = replicas
    this.#logPath = logPath
    this.#route('eth0', 2)
  }

  /** Applies to all links between replicas, also to open connections. Clients stay near. */
  async shape({ roundTripMs, megabitsPerSecond }: LinkShape): Promise<void> {
    const network = this.#network
    const hosts = this.#replicas.flatMap(({ name, address }) => [network.pathOf(name), address])
    const args = [DEVICE, String(Math.round((roundTripMs * 1000) / 2)), ...hosts]
    const ready = Promise.withResolvers<string>()
    const start = { command: compiled('delay-line', 'program'), args, logPath: this.#logPath }
    this.#delayLine = new OwnProcess(start, ready.resolve)
    await Promise.race([ready.promise, this.#delayLine.ended()])
    if (!this.#delayLine.runs) throw new Error(readFileSync(this.#logPath, 'utf8'))
    for (const { name, address } of this.#replicas) {
      network.run(name, `ip address add ${address}/32 dev ${DEVICE}`)
      network.run(name, `ip link set ${DEVICE} txqueuelen ${QUEUE_PACKETS} up`)
      if (megabitsPerSecond === undefined) continue
      const bucket = `tbf rate ${megabitsPerSecond}mbit burst 128k latency 50ms`
      network.run(name, `tc qdisc add dev ${DEVICE} root ${bucket}`)
    }
    this.#route(DEVICE, 1)
  }

  /** The host silently drops the packets, in or out, that fit one of these nftables matches. */
  drop(name: string, ...matches: readonly string[]): void {
    const chains = ['input', 'output'].flatMap((hook) => [
      `add chain ip lab ${hook} { type filter hook ${hook} priority 0 ; }`,
      ...matches.map((match) => `add rule ip lab ${hook} ${match} drop`),
    ])
    this.#network.run(name, `nft add table ip lab ; ${chains.join(' ; ')}`)
    this.#firewalled.add(name)
  }

  allow(name: string): void {
    if (this.#firewalled.delete(name)) this.#network.run(name, 'nft delete table ip lab')
  }

  async heal(): Promise<void> {
    for (const name of this.#firewalled) this.allow(name)
    // Its devices and their routes disappear with it.
    await this.#delayLine?.end('SIGKILL')
  }

  /** CUBIC is the default of Linux, but not of every machine. The lowest metric wins. */
  #route(device: string, metric: number): void {
    for (const from of this.#replicas) {
      for (const { address } of this.#replicas.filter((to) => to !== from)) {
        const route = `${address} dev ${device} metric ${metric} congctl cubic`
        this.#network.run(from.name, `ip route add ${route}`)
      }
    }
  }
}
