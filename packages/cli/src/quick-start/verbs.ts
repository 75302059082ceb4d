/** The verbs of the quick start. Each returns the exit code. */
import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { LedgerError } from '@ringledger/base'
import { clientOptions } from './certificates.ts'
import { isComplete, registrations, TRY_TOPIC } from './cluster-view.ts'
import { groupAddressesOf } from './config-files.ts'
import { nodeLines, pythonLines } from './grpc-lines.ts'
import {
  type ClusterLayout,
  HOST,
  type Member,
  members,
  nameServerAddress,
  readChoices,
} from './layout.ts'
import { printClusterTable } from './mqadmin-table.ts'
import { logTail, runningPid } from './processes.ts'
import { sayProxy, startProxy } from './proxy.ts'
import { findProxyRelease } from './proxy-release.ts'
import type { Say } from './say.ts'
import { startCluster, startConsole, startMember } from './start.ts'
import { killMember, removeData, stopCluster, stopMember } from './stop.ts'
import { credentialsPath, hasUsers } from './users.ts'

/** The cluster is not running, or only in part. */
const EXIT_NOT_RUNNING = 3
const LOG_LINES = 200

export interface StartOptions {
  readonly secure?: boolean
  /** True, or the folder of a release of RocketMQ. */
  readonly proxy?: boolean | string
}

export async function start(
  layout: ClusterLayout,
  say: Say,
  { secure = false, proxy = false }: StartOptions,
): Promise<number> {
  const named = typeof proxy === 'string' ? proxy : undefined
  const release = proxy === false ? undefined : findProxyRelease(named, say.step)
  const startMs = performance.now()
  await startCluster(layout, say, secure)
  const page = await startConsole(layout)
  if (release !== undefined) {
    say.step(`RocketMQ's proxy on port ${layout.proxy.port}`)
    await startProxy(layout, release)
  }
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1)
  say.line(`Ready in ${seconds} s. Data, logs and configuration: ${layout.directory}
`)
  await printClusterTable(layout)
  sayWhatNext(layout, say, page)
  return 0
}

function sayWhatNext(layout: ClusterLayout, say: Say, page: string | undefined): void {
  const address = nameServerAddress(layout)
  const first = layout.brokers[0]!.id
  const commands: [string, string][] = [
    [say.mqadmin(`sendMessage -n ${address} -t ${TRY_TOPIC} -p hello`), 'write a message'],
    [say.mqadmin(`consumeMessage -n ${address} -t ${TRY_TOPIC}`), 'read it again'],
    ...layout.brokers[0]!.nodes.slice(1).map(({ groupName }): [string, string] => {
      const what = 'give the next group its share of topics and messages'
      return [say.mqadmin(`spread -n ${address} -b ${groupName}`), what]
    }),
    [say.command('kill leader'), 'kill the leader with kill -9'],
    [say.command('status'), 'see which node leads now'],
    [say.command(`restart ${first}`), 'start a killed node again'],
    [say.command('add'), 'add one more broker while the cluster runs'],
    [say.command('stop'), 'stop the cluster; "clean" also deletes the data'],
  ]
  const width = Math.max(...commands.map(([command]) => command.length))
  const tls = clientOptions(layout)
  if (tls !== undefined) {
    say.line('\nEverything here speaks TLS and needs a certificate. For mqadmin, first run:')
    say.line(`  export JAVA_OPT='${tls}'`)
    say.line('Java clients take the same two options.')
    if (hasUsers(layout)) {
      say.line('The user admin may make others: mqadmin createUser, with the option')
      say.line(`  --credentials ${credentialsPath(layout)}`)
    }
  }
  say.line('\nWhat to try next:')
  for (const [command, doc] of commands) say.line(`  ${command.padEnd(width)}  ${doc}`)
  say.line(`Any RocketMQ client can connect: name server ${address}, topic ${TRY_TOPIC}.`)
  if (tls === undefined) {
    const own = layout.brokers.map(({ port }) => `${HOST}:${port}`).join(';')
    const [endpoints = own] = groupAddressesOf(layout)
    say.line(`Clients that speak gRPC: endpoints ${endpoints}`)
    const [endpoint = ''] = endpoints.split(';')
    say.line('A first message with the one for Node.js, and with the one for Python:')
    say.line(nodeLines(endpoint))
    say.line(pythonLines(endpoint))
  }
  const why = `did not start; see ${layout.console.logPath}`
  say.line(`The cluster as a web page: ${page ?? why}`)
  if (runningPid(layout.proxy) !== undefined) sayProxy(layout, say)
}

export async function status(layout: ClusterLayout, say: Say): Promise<number> {
  const all = members(layout)
  for (const member of all) {
    const pid = runningPid(member)
    const ports = member.peerPort === undefined ? '' : `  DLedger ${HOST}:${member.peerPort}`
    const state = pid === undefined ? 'not running' : `pid ${pid}`
    say.line(`${member.id.padEnd(8)}${HOST}:${member.port}${ports}  ${state}`)
  }
  const proxyPid = runningPid(layout.proxy)
  if (proxyPid !== undefined) say.line(`proxy   ${HOST}:${layout.proxy.port}  pid ${proxyPid}`)
  if (runningPid(layout.nameServer) === undefined) return EXIT_NOT_RUNNING
  say.line('')
  await printClusterTable(layout)
  const running = all.every((member) => runningPid(member) !== undefined)
  return running && isComplete(layout, await registrations(layout)) ? 0 : EXIT_NOT_RUNNING
}

export async function kill(layout: ClusterLayout, id: string, say: Say): Promise<number> {
  const member = memberOf(layout, await leaderName(layout, id))
  if (!(await killMember(member))) {
    say.line(`${member.id} is not running. Start it with: ${say.command(`restart ${member.id}`)}`)
    return EXIT_NOT_RUNNING
  }
  say.line(`${member.id} killed (kill -9). See which node leads now: ${say.command('status')}`)
  return 0
}

export async function restart(layout: ClusterLayout, id: string, say: Say): Promise<number> {
  requireCluster(layout, say)
  const member = memberOf(layout, id)
  const others = member.peerPort !== undefined && runningPid(layout.nameServer) === undefined
  if (others) {
    const way = say.command('restart namesrv')
    throw new LedgerError('BAD_REQUEST', `the name server is not running; first run: ${way}`)
  }
  const startMs = performance.now()
  const ran = await stopMember(member)
  const joined = await startMember(layout, member)
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(1)
  const waits = joined ? '' : '; it waits for a majority: also restart another node'
  say.line(`${member.id} ${ran ? 'restarted' : 'started'} in ${seconds} s${waits}`)
  return 0
}

export async function logs(layout: ClusterLayout, id: string, follow: boolean): Promise<number> {
  const { console: page, proxy } = layout
  const member = memberOf(layout, id, [...members(layout), page, proxy])
  if (!existsSync(member.logPath)) {
    throw new LedgerError('BAD_REQUEST', `${member.id} has no log: ${member.logPath}`)
  }
  if (!follow) {
    process.stdout.write(`${logTail(member, LOG_LINES)}\n`)
    return 0
  }
  const args = ['-n', String(LOG_LINES), '-F', member.logPath]
  const tail = spawn('tail', args, { stdio: 'inherit' })
  return await new Promise((resolve, reject) => {
    tail.on('error', reject)
    tail.on('close', (code) => resolve(code ?? 0))
  })
}

export async function stop(layout: ClusterLayout, say: Say): Promise<number> {
  const count = await stopCluster(layout)
  const kept = 'The data is kept; clean deletes it.'
  say.line(
    count === 0
      ? `No process of the cluster in ${layout.directory} was running.`
      : `Stopped. ${kept}`,
  )
  return 0
}

export async function clean(layout: ClusterLayout, say: Say): Promise<number> {
  if (readChoices(layout.directory) === undefined) {
    say.line(`There is no cluster in ${layout.directory}.`)
    return 0
  }
  await stopCluster(layout)
  removeData(layout)
  say.line(`Stopped and removed ${layout.directory}.`)
  return 0
}

function requireCluster(layout: ClusterLayout, say: Say): void {
  if (readChoices(layout.directory) !== undefined) return
  const text = `there is no cluster in ${layout.directory}; first run: ${say.command('start')}`
  throw new LedgerError('BAD_REQUEST', text)
}

function memberOf(
  layout: ClusterLayout,
  id: string,
  all: readonly Member[] = members(layout),
): Member {
  const found = all.find((member) => member.id === id)
  if (found !== undefined) return found
  const names = all.map((member) => member.id)
  throw new LedgerError(
    'BAD_REQUEST',
    `there is no ${id} in this cluster, which has ${names.join(', ')}`,
  )
}

/** The id of a member, for which `leader` can also be given. */
async function leaderName(layout: ClusterLayout, id: string): Promise<string> {
  if (id !== 'leader') return id
  for (const [address, brokerId] of await registrations(layout)) {
    const member = layout.brokers.find(({ nodes }) => {
      return nodes.some(({ port }) => address === `${HOST}:${port}`)
    })
    if (brokerId === 0 && member !== undefined) return member.id
  }
  throw new LedgerError('BAD_REQUEST', 'no broker is the leader now')
}
