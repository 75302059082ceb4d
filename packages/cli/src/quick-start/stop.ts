/** Stops, kills and removes a cluster. */
import { existsSync, readdirSync, rmdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { LedgerError, pushAll, retryWhileInUse } from '@ringledger/base'
import { BUCKET } from './bucket.ts'
import { CERTIFICATES } from './certificates.ts'
import {
  type ClusterLayout,
  type ClusterProcess,
  clusterProcesses,
  markerPath,
  PROXY_ID,
} from './layout.ts'
import { signalProcess, waitForExit } from './processes.ts'

const CLOSE_LIMIT_MS = 20_000
const KILL_LIMIT_MS = 5_000

/** Stops the relay, the brokers, and then the name server. Returns how many were running. */
export async function stopCluster(layout: ClusterLayout): Promise<number> {
  // The proxy is stateless, and a clean shutdown takes many seconds.
  await Promise.all([
    stopProcess(layout.console),
    killProcess(layout.proxy),
    stopProcess(layout.sqs),
  ])
  const stopped = layout.relayProcess ? [await stopProcess(layout.relayProcess)] : []
  pushAll(stopped, await Promise.all(layout.brokers.map(stopProcess)))
  stopped.push(await stopProcess(layout.nameServer))
  return stopped.filter(Boolean).length
}

/** Sends SIGTERM, and SIGKILL if the process does not exit. False when it was not running. */
export async function stopProcess(member: ClusterProcess): Promise<boolean> {
  if (!signalProcess(member, 'SIGTERM')) return false
  if (!(await waitForExit(member, CLOSE_LIMIT_MS))) await killProcess(member)
  return true
}

/** Kills a process with SIGKILL. False when it was not running. */
export async function killProcess(member: ClusterProcess): Promise<boolean> {
  if (!signalProcess(member, 'SIGKILL')) return false
  if (await waitForExit(member, KILL_LIMIT_MS)) return true
  throw new LedgerError(
    'TIMEOUT',
    `${member.id} did not exit after kill -9; its disk may have stalled`,
  )
}

/** Deletes what the quick start created, but no other files in the directory. */
export function removeData(layout: ClusterLayout): void {
  const own = ['store', 'logs', 'run', 'namesrv', PROXY_ID, CERTIFICATES, BUCKET].map((name) =>
    join(layout.directory, name),
  )
  const files = clusterProcesses(layout).flatMap(({ configPath, nodes }) => {
    return [configPath, ...nodes.map((node) => node.configPath)]
  })
  for (const path of [...own, ...files, layout.sqs.configPath]) {
    retryWhileInUse(() => rmSync(path, { recursive: true, force: true }))
  }
  // The marker goes last, so that an interrupted clean can be repeated.
  rmSync(markerPath(layout.directory), { force: true })
  if (existsSync(layout.directory) && readdirSync(layout.directory).length === 0) {
    retryWhileInUse(() => rmdirSync(layout.directory))
  }
}
