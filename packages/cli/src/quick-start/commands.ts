/** The commands of the quick start. Each returns its exit code. */
import { existsSync } from 'node:fs'
import { pipeline } from 'node:stream/promises'
import { LedgerError, maxOf, shellExport, shellWord } from '@ringledger/base'
import { bucketPath, hasBucket } from './bucket.ts'
import { clientOptions } from './certificates.ts'
import { isComplete, registrations, SAMPLE_TOPIC } from './cluster-view.ts'
import { groupAddressesOf } from './config-files.ts'
import {
  type ClusterLayout,
  type ClusterProcess,
  clusterProcesses,
  dataBrokers,
  HOST,
  nameServerAddress,
  readClusterOptions,
} from './layout.ts'
import { printClusterTable } from './mqadmin-table.ts'
import type { Output } from './output.ts'
import { awaitClosedConnections, withFreePeerPorts } from './preflight.ts'
import { followLog, logTail, runningPid } from './processes.ts'
import { printProxyInfo, startProxy } from './proxy.ts'
import { findProxyRelease } from './proxy-release.ts'
import { sqsEndpointOf, startSqs } from './sqs.ts'
import { startCluster, startOne } from './start.ts'
import { killProcess, removeData, stopCluster, stopProcess } from './stop.ts'
import { credentialsPath, hasUsers } from './users.ts'

/** The cluster is not running, or only in part. */
const EXIT_NOT_RUNNING = 3
const LOG_LINES = 200

export interface StartOptions {
  readonly secure?: boolean
  readonly tiered?: boolean
  readonly sqs?: boolean
  /** True, or the folder of a release of RocketMQ. */
  readonly proxy?: boolean | string
}

export async function start(
  wanted: ClusterLayout,
  output: Output,
  { secure = false, tiered = false, sqs = false, proxy = false }: StartOptions,
): Promise<number> {
  const named = typeof proxy === 'string' ? proxy : undefined
  const release = proxy === false ? undefined : findProxyRelease(named, output.step)
  const startMs = performance.now()
  const layout = await withFreePeerPorts(wanted, output.step)
  const page = await startCluster(layout, output, { secure, tiered })
  if (sqs) {
    output.step(`SQS gateway on ${HOST}:${layout.sqs.port}`)
    await startSqs(layout)
  }
  if (release !== undefined) {
    output.step(`RocketMQ's proxy on port ${layout.proxy.port}`)
    await startProxy(layout, release)
  }
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1)
  output.line(`Ready in ${seconds} s. Data, logs and configuration: ${layout.directory}`)
  printAddresses(layout, output, page)
  printNextSteps(layout, output)
  if (runningPid(layout.proxy) !== undefined) printProxyInfo(layout, output)
  return 0
}

function printAddresses(layout: ClusterLayout, output: Output, page: string | undefined): void {
  const own = dataBrokers(layout)
    .map(({ port }) => `${HOST}:${port}`)
    .join(';')
  const tls = clientOptions(layout)
  output.line(`  name server    ${nameServerAddress(layout)}`)
  if (tls === undefined) output.line(`  gRPC endpoint  ${groupAddressesOf(layout)[0] ?? own}`)
  const sqsEndpoint = sqsEndpointOf(layout)
  if (sqsEndpoint !== undefined) output.line(`  SQS endpoint   ${sqsEndpoint}`)
  output.line(`  web console    ${page ?? `did not start; see ${layout.console.logPath}`}`)
  if (hasBucket(layout)) output.line(`  bucket         ${bucketPath(layout)}`)
  if (tls === undefined) return
  output.line('All ports require TLS and a client certificate. For mqadmin and Java clients:')
  output.line(`  ${shellExport('JAVA_OPT', tls)}`)
  if (!hasUsers(layout)) return
  output.line(`To manage users as admin, add --credentials ${shellWord(credentialsPath(layout))}`)
}

function printNextSteps(layout: ClusterLayout, output: Output): void {
  const address = nameServerAddress(layout)
  const commands: [string, string][] = [
    [
      output.mqadmin(`sendMessage -n ${shellWord(address)} -t ${SAMPLE_TOPIC} -p hello`),
      'send a message',
    ],
    [output.mqadmin(`consumeMessage -n ${shellWord(address)} -t ${SAMPLE_TOPIC}`), 'consume it'],
    ...layout.brokers[0]!.nodes.slice(1).map(({ groupName }): [string, string] => {
      const what = 'scale out the topics to the next broker group'
      return [output.mqadmin(`spread -n ${shellWord(address)} -b ${shellWord(groupName)}`), what]
    }),
    [output.command('kill leader'), 'kill the leader with kill -9'],
    [output.command('status'), 'show the replicas and the new leader'],
    [output.command('stop'), 'stop the cluster; "clean" also deletes the data'],
  ]
  const width = maxOf(commands.map(([command]) => command.length))
  output.line('\nWhat to try next:')
  for (const [command, doc] of commands) output.line(`  ${command.padEnd(width)}  ${doc}`)
}

export async function status(layout: ClusterLayout, output: Output): Promise<number> {
  const all = clusterProcesses(layout)
  for (const member of all) {
    const pid = runningPid(member)
    const ports = member.peerPort === undefined ? '' : `  DLedger ${HOST}:${member.peerPort}`
    const state = pid === undefined ? 'not running' : `pid ${pid}`
    const own = `${HOST}:${member.port}`
    const clients = member.id === layout.witness ? 'witness'.padEnd(own.length) : own
    output.line(`${member.id.padEnd(8)}${clients}${ports}  ${state}`)
  }
  for (const extra of [layout.proxy, layout.sqs]) {
    const pid = runningPid(extra)
    if (pid !== undefined) output.line(`${extra.id.padEnd(8)}${HOST}:${extra.port}  pid ${pid}`)
  }
  if (runningPid(layout.nameServer) === undefined) return EXIT_NOT_RUNNING
  output.line('')
  await printClusterTable(layout)
  const running = all.every((member) => runningPid(member) !== undefined)
  return running && isComplete(layout, await registrations(layout)) ? 0 : EXIT_NOT_RUNNING
}

export async function kill(layout: ClusterLayout, id: string, output: Output): Promise<number> {
  const member = findProcess(layout, await leaderName(layout, id))
  if (!(await killProcess(member))) {
    output.line(
      `${member.id} is not running. Start it with: ${output.command(`restart ${shellWord(member.id)}`)}`,
    )
    return EXIT_NOT_RUNNING
  }
  const next =
    member === layout.relayProcess
      ? `Clients cannot send until you run: ${output.command('restart relay')}`
      : `To see the new leader, run: ${output.command('status')}`
  output.line(`${member.id} killed (kill -9). ${next}`)
  return 0
}

export async function restart(layout: ClusterLayout, id: string, output: Output): Promise<number> {
  requireCluster(layout, output)
  const member = findProcess(layout, id)
  const others = member.peerPort !== undefined && runningPid(layout.nameServer) === undefined
  if (others) {
    const remedy = output.command('restart namesrv')
    throw new LedgerError('BAD_REQUEST', `the name server is not running; first run: ${remedy}`)
  }
  const startMs = performance.now()
  const ran = await stopProcess(member)
  await awaitClosedConnections([member], output.step)
  const joined = await startOne(layout, member)
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1)
  const waits = joined ? '' : '; it is waiting for a majority, so restart another replica too'
  output.line(`${member.id} ${ran ? 'restarted' : 'started'} in ${seconds} s${waits}`)
  return 0
}

export async function logs(layout: ClusterLayout, id: string, follow: boolean): Promise<number> {
  const { console: page, proxy, sqs } = layout
  const member = findProcess(layout, id, [...clusterProcesses(layout), page, proxy, sqs])
  if (!existsSync(member.logPath)) {
    throw new LedgerError('BAD_REQUEST', `${member.id} has no log: ${member.logPath}`)
  }
  if (follow) await pipeline(followLog(member, LOG_LINES), process.stdout)
  else process.stdout.write(`${logTail(member, LOG_LINES)}\n`)
  return 0
}

export async function stop(layout: ClusterLayout, output: Output): Promise<number> {
  const count = await stopCluster(layout)
  const kept = 'The data is kept; clean deletes it.'
  output.line(
    count === 0
      ? `No process of the cluster in ${layout.directory} was running.`
      : `Stopped. ${kept}`,
  )
  return 0
}

export async function clean(layout: ClusterLayout, output: Output): Promise<number> {
  if (readClusterOptions(layout.directory) === undefined) {
    output.line(`There is no cluster in ${layout.directory}.`)
    return 0
  }
  await stopCluster(layout)
  removeData(layout)
  output.line(`Stopped and removed ${layout.directory}.`)
  return 0
}

function requireCluster(layout: ClusterLayout, output: Output): void {
  if (readClusterOptions(layout.directory) !== undefined) return
  const text = `there is no cluster in ${layout.directory}; first run: ${output.command('start')}`
  throw new LedgerError('BAD_REQUEST', text)
}

function findProcess(
  layout: ClusterLayout,
  id: string,
  all: readonly ClusterProcess[] = clusterProcesses(layout),
): ClusterProcess {
  const found = all.find((member) => member.id === id)
  if (found !== undefined) return found
  const names = all.map((member) => member.id)
  throw new LedgerError(
    'BAD_REQUEST',
    `there is no ${id} in this cluster, which has ${names.join(', ')}`,
  )
}

/** Resolves the alias `leader` to a process id, and returns any other id unchanged. */
async function leaderName(layout: ClusterLayout, id: string): Promise<string> {
  if (id !== 'leader') return id
  for (const [address, brokerId] of await registrations(layout)) {
    const member = layout.brokers.find(({ nodes }) => {
      return nodes.some(({ port }) => address === `${HOST}:${port}`)
    })
    if (brokerId === 0 && member !== undefined) return member.id
  }
  throw new LedgerError('BAD_REQUEST', 'no broker is currently the leader')
}
