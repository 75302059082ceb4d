/** The facts about the host that a configuration depends on. Tests supply their own. */
import {
  availableParallelism,
  homedir,
  hostname,
  type NetworkInterfaceInfo,
  networkInterfaces,
  totalmem,
} from 'node:os'
import { lookUp } from './look-up.ts'

const LINK_LOCAL = /^(169\.254\.|fe[89ab][\da-f]:)/i

export interface ConfigEnvironment {
  readonly variables: Readonly<Record<string, string | undefined>>
  readonly homeDirectory: string
  readonly hostName: string
  /** See `firstAddress`. */
  readonly address: string
  /** All addresses of this machine, with those that only it can reach. */
  readonly addresses: readonly string[]
  /** The addresses of a host name. Absent: no name is resolved. */
  readonly lookUp?: (name: string) => readonly string[]
  readonly cores: number
  /** Of the host, or the limit of the process's cgroup if that is lower. */
  readonly memoryBytes: number
  /** How many broker groups of this process share cores and memory. Default: 1. */
  readonly brokerGroups?: number
  /** A tool reads the file, and opens no port. It may belong to a broker of an older release. */
  readonly startsNoServer?: boolean
}

export function systemEnvironment(): ConfigEnvironment {
  return {
    variables: process.env,
    homeDirectory: homedir(),
    hostName: hostname(),
    address: firstAddress(),
    addresses: allInterfaces().map(({ address }) => address),
    lookUp,
    cores: availableParallelism(),
    memoryBytes: Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY),
  }
}

/**
 * The address of this machine that others can most likely reach. Some IPv6 networks add a
 * link-local IPv4 address for outgoing connections, so that kind comes last.
 */
export function firstAddress(
  interfaces: readonly Pick<
    NetworkInterfaceInfo,
    'address' | 'family' | 'internal'
  >[] = allInterfaces(),
): string {
  const external = interfaces.filter(({ internal }) => !internal)
  const routable = external.filter(({ address }) => !LINK_LOCAL.test(address))
  const isIpv4 = ({ family }: { family: string }): boolean => family === 'IPv4'
  return (routable.find(isIpv4) ?? routable[0] ?? external.find(isIpv4))?.address ?? '127.0.0.1'
}

function allInterfaces(): NetworkInterfaceInfo[] {
  return Object.values(networkInterfaces()).flatMap((list) => list ?? [])
}
