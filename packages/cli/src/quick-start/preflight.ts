/** Preflight checks. Each detects one reason why the cluster cannot start, and names the remedy. */
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { LedgerError, makeDirectory, makePrivateOnWindows, shellWord } from '@ringledger/base'
import {
  type ClusterLayout,
  type ClusterOptions,
  type ClusterProcess,
  clusterProcesses,
  HOST,
  layoutOf,
  MAX_BASE_PORT,
  RELAY_ID,
  readClusterOptions,
} from './layout.ts'
import { isOnlyClosing, isPortFree, portHolder } from './ports.ts'

const BASE_PORT_STEP = 100
/** From 40911 to 20911 and up: below the ports that systems assign to outgoing connections. */
const PEER_SHIFTS = Array.from({ length: 9 }, (_, at) => -20_000 + at * 1_000)
/** Linux keeps the port of a closed outgoing connection for 60 s. */
const CLOSING_LIMIT_MS = 70_000
const CLOSING_RETRY_MS = 250

/** @throws LedgerError BAD_CONFIG when the cluster in `--dir` was created with other options. */
export function checkClusterOptions(
  layout: ClusterLayout,
  there: ClusterOptions | undefined,
): void {
  if (there === undefined) return
  const isSame = there.nodes === layout.nodes && (there.groups ?? 1) === layout.groups
  if (isSame && there.basePort === layout.basePort) return
  const what = `${layout.directory} already contains a cluster with --nodes ${shellWord(there.nodes)} on base port ${shellWord(there.basePort)}`
  const remedy =
    'start it without --nodes, --groups and --base-port, remove it with clean, or specify another --dir'
  throw new LedgerError('BAD_CONFIG', `${what}: ${remedy}`)
}

/**
 * Creates the directory and writes a file to it. Checking permissions would not be enough: the disk
 * may be full or read-only.
 * @throws LedgerError BAD_CONFIG when it cannot be created or written.
 */
export function checkWritable(directory: string): void {
  const probe = join(directory, '.write-probe')
  try {
    makePrivateOnWindows(directory)
    makeDirectory(directory)
    writeFileSync(probe, 'x')
    rmSync(probe)
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? ''
    const reason = REASONS[code] ?? (error as Error).message
    const text = `cannot write to ${directory}: ${reason}; choose another directory with --dir`
    throw new LedgerError('BAD_CONFIG', text, { cause: error })
  }
}

const REASONS: Readonly<Record<string, string>> = {
  EACCES: 'permission denied',
  EPERM: 'permission denied',
  EROFS: 'the file system is read-only',
  ENOSPC: 'the disk is full',
  ENOTDIR: 'part of the path is a file',
  EEXIST: 'part of the path is a file',
}

/**
 * Moves the default DLedger ports of a new cluster if they are busy. No client needs to know them.
 * Those of an existing cluster are in its files and its log.
 */
export async function withFreePeerPorts(
  wanted: ClusterLayout,
  step: (text: string) => void,
  isFree: typeof isPortFree = isPortFree,
): Promise<ClusterLayout> {
  if (wanted.together || readClusterOptions(wanted.directory) !== undefined) return wanted
  for (const peerShift of [0, ...PEER_SHIFTS]) {
    const layout = layoutOf(wanted.directory, { ...wanted, peerShift })
    const ports = layout.brokers.flatMap(({ nodes }) => nodes.map(({ peerPort }) => peerPort))
    if ((await Promise.all(ports.map((port) => isFree(HOST, port)))).includes(false)) continue
    if (peerShift !== 0) step(`DLedger ports from ${ports[0]} on, because a usual one is busy`)
    return layout
  }
  return wanted
}

/** Waits for the ports that only closed connections keep busy. No process could release them. */
export async function awaitClosedConnections(
  members: readonly ClusterProcess[],
  step: (text: string) => void,
): Promise<void> {
  const endMs = performance.now() + CLOSING_LIMIT_MS
  for (const { port } of await busyPorts(members)) {
    if (!isOnlyClosing(port)) continue
    step(`waiting up to a minute for port ${port}, which a closed connection still has`)
    while (performance.now() < endMs && isOnlyClosing(port) && !(await isPortFree(HOST, port))) {
      await setTimeout(CLOSING_RETRY_MS)
    }
  }
}

/** @throws LedgerError PORT_BUSY naming each busy port, its holder and a free base port. */
export async function checkPorts(layout: ClusterLayout): Promise<void> {
  const busy = await busyPorts(clusterProcesses(layout))
  if (busy.length === 0) return
  const lines = busy.map(({ port, use }) => {
    const holder = portHolder(port)
    return `port ${port} (${use}) is in use${holder === undefined ? '' : ` by ${holder}`}`
  })
  const free = await freeBasePort(layout)
  if (free !== undefined) {
    const otherWords =
      readClusterOptions(layout.directory) === undefined ? '' : ' --dir <another directory>'
    lines.push(
      `stop the processes that use them, or choose other ports: --base-port ${shellWord(free)}${otherWords}`,
    )
  }
  throw new LedgerError('PORT_BUSY', lines.join('\n'))
}

interface BusyPort {
  readonly port: number
  readonly use: string
}

async function busyPorts(wanted: readonly ClusterProcess[]): Promise<BusyPort[]> {
  const uses = wanted.flatMap(({ id, port, nodes }) => {
    // The relay's ports are those of the group addresses.
    if (id === RELAY_ID) return []
    if (nodes.length === 0) return [{ port, use: 'name server' }]
    return nodes.flatMap((node) => [
      { port: node.port, use: `broker ${id}` },
      { port: node.peerPort, use: `DLedger ${id}` },
      ...(node.groupListenPort === undefined
        ? []
        : [{ port: node.groupListenPort, use: `groupListenPort of ${id}` }]),
    ])
  })
  for (const { groupName, groupPort } of wanted.find(({ nodes }) => nodes.length > 0)?.nodes ??
    []) {
    uses.push({ port: groupPort, use: `group address of ${groupName}` })
  }
  const free = await Promise.all(uses.map(({ port }) => isPortFree(HOST, port)))
  return uses.filter((_, index) => !free[index])
}

async function freeBasePort(layout: ClusterLayout): Promise<number | undefined> {
  for (let step = 1; step <= 20; step++) {
    const basePort = layout.basePort + step * BASE_PORT_STEP
    if (basePort > MAX_BASE_PORT) return undefined
    const other = layoutOf(layout.directory, {
      basePort,
      together: true,
      nodes: layout.nodes,
      groups: layout.groups,
      ...(layout.relay && { relay: true }),
    })
    if ((await busyPorts(clusterProcesses(other))).length === 0) return basePort
  }
  return undefined
}
