/**
 * Directory, ports and names of a quick-start cluster. Every verb finds the cluster by its
 * directory. The file `cluster.json` there marks it as a quick-start cluster and keeps the options
 * of the first start.
 */
import { readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { LedgerError } from '@ringledger/base'

export const DEFAULT_BASE_PORT = 9876
/** Distances of the ports of the brokers n0, n1, … from the name server's port. */
interface PortPlan {
  readonly broker: number
  readonly brokerStep: number
  readonly peer: number
  readonly peerStep: number
  /** Of the first broker group's group address. */
  readonly groupAddress: number
  /** Between the ports of two groups on one node. */
  readonly groupStep: number
}

/** The ports of RocketMQ's own sample: 30911, 30921, 30931 and 40911 to 40913. */
const SAMPLE_PORTS: PortPlan = {
  broker: 30_911 - DEFAULT_BASE_PORT,
  brokerStep: 10,
  peer: 40_911 - DEFAULT_BASE_PORT,
  peerStep: 1,
  groupAddress: 30_901 - DEFAULT_BASE_PORT,
  groupStep: 100,
}
/**
 * Close to the name server's port, but with the ports next to each broker free: Apache's broker
 * listens there too, should it take over the files.
 */
const PORTS_TOGETHER: PortPlan = {
  broker: 10,
  brokerStep: 10,
  peer: 15,
  peerStep: 10,
  groupAddress: 6,
  groupStep: 30,
}
/** The proxy's port for gRPC. The next one speaks the protocol of the brokers. */
const PROXY_DISTANCE = 2
export const MAX_NODES = 3
export const MAX_GROUPS = 3
export const MAX_BASE_PORT: number = 65_535 - 100
export const HOST = '127.0.0.1'
export const CLUSTER_NAME = 'RaftCluster'
export const GROUP_NAME = 'RaftNode00'
const GROUP_NAMES = [GROUP_NAME, 'RaftNode01', 'RaftNode02'] as const
export const NAME_SERVER_ID = 'namesrv'
export const CONSOLE_ID = 'console'
export const PROXY_ID = 'proxy'
const MARKER = 'cluster.json'

/** A node of one group. A broker's process has one for each group. */
export interface BrokerGroupReplica {
  readonly groupName: string
  readonly port: number
  /** DLedger port. */
  readonly peerPort: number
  /** Port of the group address, which all replicas of the broker group share. */
  readonly groupPort: number
  readonly configPath: string
}

/** One process of the cluster. */
export interface Member {
  /** `namesrv`, `n0`, `n1`, `n2`, `console` or `proxy`. */
  readonly id: string
  /** A file in `bin`, and its arguments; `java` for the proxy, whose arguments are found later. */
  readonly command: 'mqnamesrv' | 'mqbroker' | 'quick-start' | 'java'
  readonly args: readonly string[]
  readonly port: number
  /** DLedger port; undefined for the name server. */
  readonly peerPort: number | undefined
  readonly configPath: string
  readonly logPath: string
  readonly pidPath: string
  /** Those of a broker; the first one has the ports and the file above. */
  readonly nodes: readonly BrokerGroupReplica[]
}

export interface ClusterLayout {
  readonly directory: string
  readonly basePort: number
  readonly together: boolean
  /** With how many brokers the cluster began. */
  readonly nodes: number
  readonly groups: number
  readonly nameServer: Member
  readonly brokers: readonly Member[]
  /** The web page. The cluster also runs without it. */
  readonly console: Member
  /** RocketMQ's own proxy, for clients that speak gRPC. Runs only if the user wants it. */
  readonly proxy: Member
}

/** The content of `cluster.json`. */
export interface Choices {
  readonly basePort: number
  /** True when all ports are near the base port; false for the distances of RocketMQ's sample. */
  readonly together: boolean
  /** With how many brokers the cluster began. */
  readonly nodes: number
  /** Of brokers; each process has a node of every group. Default: 1. */
  readonly groups?: number
  /** The brokers that it has now, 3 for n3; absent: those with which it began. */
  readonly numbers?: readonly number[]
}

export function layoutOf(directory: string, choices: Choices): ClusterLayout {
  const { basePort, together, nodes, groups = 1 } = choices
  const numbers = choices.numbers ?? Array.from({ length: nodes }, (_, number) => number)
  const plan = together ? PORTS_TOGETHER : SAMPLE_PORTS
  const root = resolve(directory)
  const member = (id: string, port: number, own: readonly BrokerGroupReplica[] = []): Member => {
    const [first] = own
    const configPath = first?.configPath ?? join(root, 'namesrv.conf')
    const files = first === undefined ? [configPath] : own.map((node) => node.configPath)
    return {
      id,
      command: first === undefined ? 'mqnamesrv' : 'mqbroker',
      args: files.flatMap((file) => ['-c', file]),
      port,
      peerPort: first?.peerPort,
      nodes: own,
      configPath,
      logPath: join(root, 'logs', `${id}.log`),
      pidPath: join(root, 'run', `${id}.json`),
    }
  }
  const brokers = numbers.map((index) => {
    const id = `n${index}`
    const own = GROUP_NAMES.slice(0, groups).map((groupName, at): BrokerGroupReplica => {
      const firstPort = basePort + at * plan.groupStep
      return {
        groupName,
        port: firstPort + plan.broker + index * plan.brokerStep,
        peerPort: firstPort + plan.peer + index * plan.peerStep,
        groupPort: firstPort + plan.groupAddress,
        configPath: join(root, `broker-${id}${at === 0 ? '' : `-${groupName}`}.conf`),
      }
    })
    return member(id, own[0]!.port, own)
  })
  const nameServer = member(NAME_SERVER_ID, basePort)
  const port = basePort + 1
  const args = ['console', '-n', `${HOST}:${basePort}`, '--port', String(port)]
  const console = { ...member(CONSOLE_ID, port), command: 'quick-start', args } as const
  const proxy = {
    ...member(PROXY_ID, basePort + PROXY_DISTANCE),
    command: 'java',
    args: [],
    configPath: join(root, PROXY_ID, 'conf', 'rmq-proxy.json'),
  } as const
  return { directory: root, basePort, together, nodes, groups, nameServer, brokers, console, proxy }
}

/**
 * There are ports for so many brokers. Several groups lie too close together for more than began.
 */
export function mostBrokers({ groups, together }: ClusterLayout): number {
  return groups > 1 && together ? MAX_NODES : 9
}

export function nameServerAddress(layout: ClusterLayout): string {
  return `${HOST}:${layout.nameServer.port}`
}

/** Every process of the cluster itself, the name server first. */
export function members(layout: ClusterLayout): Member[] {
  return [layout.nameServer, ...layout.brokers]
}

export function markerPath(directory: string): string {
  return join(resolve(directory), MARKER)
}

/**
 * The options of the cluster in `directory`; undefined when there is no cluster.
 * @throws LedgerError BAD_CONFIG when the marker cannot be read.
 */
export function readChoices(directory: string): Choices | undefined {
  const path = markerPath(directory)
  let text: string
  try {
    text = readFileSync(path, 'utf8')
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined
    throw new LedgerError('BAD_CONFIG', `cannot read ${path}: ${(error as Error).message}`)
  }
  const { basePort, together = false, nodes, groups = 1, numbers } = parseMarker(text)
  const areGroups = Number.isInteger(groups) && groups >= 1 && groups <= MAX_GROUPS
  const areNumbers = numbers === undefined || numbers.every(Number.isInteger)
  const isRight = (nodes === 1 || nodes === 3) && areGroups && areNumbers
  if (!isRight || !Number.isInteger(basePort)) {
    throw new LedgerError('BAD_CONFIG', `${path} is damaged: delete the directory and start again`)
  }
  return {
    basePort,
    together,
    nodes,
    ...(groups > 1 && { groups }),
    ...(numbers === undefined ? {} : { numbers }),
  }
}

function parseMarker(text: string): Omit<Choices, 'together'> & Partial<Choices> {
  try {
    return JSON.parse(text) as Choices
  } catch {
    return { basePort: Number.NaN, nodes: 0 }
  }
}
