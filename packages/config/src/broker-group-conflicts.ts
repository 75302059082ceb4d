/** Detects names, ports and directories that two broker groups of one process both claim. */
import type { NodeSettings } from '@ringledger/settings'
import { groupListenPortOf } from '@ringledger/settings'

export interface BrokerGroupResources {
  readonly file: string
  readonly settings: Pick<
    NodeSettings,
    | 'bindAddress'
    | 'brokerClusterName'
    | 'brokerIP1'
    | 'brokerName'
    | 'dLegerSelfId'
    | 'enableDLegerCommitLog'
    | 'groupAddress'
    | 'groupListenPort'
    | 'listenPort'
    | 'metrics'
    | 'peers'
    | 'storePathCommitLog'
    | 'storePathDLedgerCommitLog'
    | 'storePathRootDir'
  >
}

/** A resource that only one broker group may use. */
interface Claim {
  /** Equal for two claims of the same resource. */
  readonly thing: string
  /** Setting and value, as the operator knows them. */
  readonly text: string
  /** Of a port: the address at which it is opened. */
  readonly host?: string
  readonly isVip?: true
}

/** The VIP channel port is this far below the client port. */
export const VIP_PORT_DISTANCE = 2
const EVERY_HOST: readonly (string | undefined)[] = ['', '0.0.0.0', '::']

/** A line for each conflict within `added`, or with `running`. */
export function describeConflicts(
  added: readonly BrokerGroupResources[],
  running: readonly BrokerGroupResources[] = [],
): string[] {
  const all = [...running, ...added]
  return added.flatMap((place, index) => {
    if (running.some(({ file }) => file === place.file))
      return `the broker group of ${place.file} already runs in this process`
    const before = all.slice(0, running.length + index)
    return before.flatMap((other) => conflictsBetween(other, place))
  })
}

function conflictsBetween(first: BrokerGroupResources, second: BrokerGroupResources): string[] {
  if (first.file === second.file)
    return [`${first.file} is given twice; each broker group needs its own file`]
  const taken = claimsOf(first)
  const isSamePort = first.settings.listenPort === second.settings.listenPort
  return claimsOf(second).flatMap((claim) => {
    // The VIP ports would repeat the same conflict.
    if (isSamePort && claim.isVip) return []
    const other = taken.find((one) => one.thing === claim.thing && meet(one.host, claim.host))
    if (other === undefined) return []
    return [`${second.file}: ${claim.text} is taken by ${first.file}: ${other.text}`]
  })
}

function meet(first: string | undefined, second: string | undefined): boolean {
  return first === second || EVERY_HOST.includes(first) || EVERY_HOST.includes(second)
}

function claimsOf({ settings }: BrokerGroupResources): Claim[] {
  const { brokerName, listenPort, bindAddress: host, metrics } = settings
  const port = (number: number, text: string, at = host): Claim => ({
    thing: `port ${number}`,
    text,
    host: at,
  })
  const vipPort = listenPort - VIP_PORT_DISTANCE
  const claims: Claim[] = [
    { thing: `name ${settings.brokerClusterName} ${brokerName}`, text: `brokerName=${brokerName}` },
    port(listenPort, `listenPort=${listenPort}`),
    directory('storePathRootDir', settings.storePathRootDir),
  ]
  const vipText = `port ${vipPort}, the VIP port of listenPort=${listenPort},`
  if (vipPort > 0) claims.push({ ...port(vipPort, vipText), isVip: true })
  const group = groupListenPortOf(settings)
  if (group !== undefined) {
    claims.push(port(group.port, `groupAddress=${settings.groupAddress} with port ${group.port}`))
  }
  if (settings.enableDLegerCommitLog) {
    const own = settings.peers.find(({ id }) => id === settings.dLegerSelfId)
    if (own !== undefined) claims.push(port(own.port, `dLegerPeers with port ${own.port}`))
    claims.push(directory('storePathDLedgerCommitLog', settings.storePathDLedgerCommitLog))
  } else {
    for (const path of settings.storePathCommitLog.split(',')) {
      claims.push(directory('storePathCommitLog', path))
    }
  }
  if (metrics?.isPortNamed) {
    claims.push(port(metrics.port, `metricsPromExporterPort=${metrics.port}`, metrics.host))
  }
  return claims
}

function directory(key: string, path: string): Claim {
  return { thing: `directory ${path}`, text: `${key}=${path}` }
}
