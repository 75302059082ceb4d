/**
 * The network of two sites with the addresses of docs/operate/standby.md. All traffic between them
 * passes their routers. Invariant: only the namespaces of its `Network` are changed.
 */
import assert from 'node:assert/strict'
import { Network } from '../deploy/namespaces.ts'
import { compiled } from '../gray/native.ts'
import { OwnProcess } from '../harness/line-process.ts'

const ROUND_TRIP_MS = 60

export interface Site {
  readonly name: string
  /** Hosts are named by their addresses. */
  readonly brokers: readonly [string, string, string]
  readonly balancer: string
  readonly client: string
  readonly router: string
}

function siteAt(name: string, subnet: string): Site {
  const brokers = [`${subnet}.11`, `${subnet}.12`, `${subnet}.13`] as const
  return { name, brokers, balancer: `${subnet}.10`, client: `${subnet}.21`, router: `${subnet}.1` }
}

export const EAST: Site = siteAt('east', '10.0.0')
export const WEST: Site = siteAt('west', '10.1.0')
export const SITES: readonly Site[] = [EAST, WEST]

export function otherThan(site: Site): Site {
  return site === EAST ? WEST : EAST
}

export class SiteNetwork extends Network {
  async connect(logPath: string): Promise<void> {
    for (const { brokers, balancer, client, router } of SITES) {
      this.join(router, router)
      this.run(router, 'sysctl -q -w net.ipv4.ip_forward=1')
      for (const host of [...brokers, balancer, client]) {
        this.join(host, host)
        this.run(host, `ip route add 10.0.0.0/15 via ${router} congctl cubic`)
      }
    }
    const routers = SITES.flatMap(({ router }) => [this.pathOf(router), router])
    const args = ['wan0', String((ROUND_TRIP_MS * 1000) / 2), ...routers]
    const ready = Promise.withResolvers<string>()
    const line = new OwnProcess(
      { command: compiled('delay-line', 'program'), args, logPath },
      ready.resolve,
    )
    await Promise.race([ready.promise, line.ended()])
    assert.ok(line.runs, 'the delay line has exited')
    this.#onRouters('ip link set wan0 txqueuelen 10000 up')
    this.restoreLink()
  }

  /** Packets between the sites are dropped silently. */
  cutLink(): void {
    this.#onRouters('ip route replace blackhole 10.0.0.0/15')
  }

  /** The site's servers silently drop every packet, also those of clients in the same site. */
  vanish({ brokers, balancer }: Site): void {
    const chains = ['input', 'output'].map(
      (hook) => `add chain ip lab ${hook} { type filter hook ${hook} priority 0 ; policy drop ; }`,
    )
    for (const host of [balancer, ...brokers])
      this.run(host, `nft add table ip lab ; ${chains.join(' ; ')}`)
  }

  reappear({ brokers, balancer }: Site): void {
    for (const host of [balancer, ...brokers]) this.run(host, 'nft delete table ip lab')
  }

  limitLink(megabitsPerSecond: number): void {
    this.#onRouters(
      `tc qdisc replace dev wan0 root tbf rate ${megabitsPerSecond}mbit burst 16k latency 50ms`,
    )
  }

  restoreLink(): void {
    this.#onRouters('ip route replace 10.0.0.0/15 dev wan0')
    this.#onRouters('tc qdisc replace dev wan0 root pfifo')
  }

  #onRouters(command: string): void {
    for (const { router } of SITES) this.run(router, command)
  }
}
