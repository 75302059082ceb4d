/**
 * The `add` and `remove` commands, which change the membership of a running quick-start cluster.
 */
import { rmSync } from 'node:fs'
import { LedgerError, retryWhileInUse } from '@ringledger/base'
import { mqadminMain } from '../commands/mqadmin.ts'
import { clientOptions } from './certificates.ts'
import { storeOf, writeAddedBroker, writeMarker } from './config-files.ts'
import {
  type ClusterLayout,
  type ClusterProcess,
  HOST,
  layoutOf,
  maxBrokers,
  nameServerAddress,
} from './layout.ts'
import { printClusterTable } from './mqadmin-table.ts'
import type { Output } from './output.ts'
import { awaitClosedConnections } from './preflight.ts'
import { runningPid } from './processes.ts'
import { startJoining } from './start.ts'
import { stopProcess } from './stop.ts'
import { credentialsPath, hasUsers } from './users.ts'

/** Starts another replica, which catches up as a learner and then becomes a voter. */
export async function add(layout: ClusterLayout, output: Output): Promise<number> {
  requireRunning(layout, output)
  const numbers = numbersOf(layout)
  const most = maxBrokers(layout)
  const free = Array.from({ length: most }, (_, at) => at).find((at) => !numbers.includes(at))
  if (free === undefined) {
    throw new LedgerError('BAD_REQUEST', `this cluster has ports for at most ${most} brokers`)
  }
  const larger = layoutOf(layout.directory, { ...layout, numbers: [...numbers, free].sort() })
  const broker = larger.brokers.find(({ id }) => id === `n${free}`)!
  writeAddedBroker(larger, broker, output.command)
  output.step(`broker ${broker.id} on port ${broker.port}`)
  await awaitClosedConnections([broker], output.step)
  await startJoining(broker)
  for (const { groupName, peerPort } of broker.nodes) {
    const address = `${HOST}:${peerPort}`
    const code = await mqadmin(layout, groupName, 'addMember', '-i', broker.id, '-m', address)
    if (code === 0) continue
    await stopProcess(broker)
    removeData(larger, broker)
    return code
  }
  writeMarker(larger)
  await printClusterTable(larger)
  return 0
}

/** Removes a replica from its broker groups, stops it, and deletes its data. */
export async function remove(layout: ClusterLayout, id: string, output: Output): Promise<number> {
  requireRunning(layout, output)
  const broker = layout.brokers.find((one) => one.id === id)
  if (broker === undefined) {
    const ids = layout.brokers.map((one) => one.id).join(', ')
    throw new LedgerError(
      'BAD_REQUEST',
      `there is no broker ${id} in this cluster, which has ${ids}`,
    )
  }
  for (const { groupName } of broker.nodes) {
    const code = await mqadmin(layout, groupName, 'removeMember', '-i', id)
    if (code !== 0) return code
  }
  await stopProcess(broker)
  removeData(layout, broker)
  const numbers = numbersOf(layout).filter((number) => `n${number}` !== id)
  writeMarker(layoutOf(layout.directory, { ...layout, numbers }))
  output.line(`Stopped ${id} and deleted its data.`)
  return 0
}

function numbersOf({ brokers }: ClusterLayout): number[] {
  return brokers.map(({ id }) => Number(id.slice(1)))
}

function requireRunning(layout: ClusterLayout, output: Output): void {
  if (runningPid(layout.nameServer) !== undefined) return
  const remedy = output.command('start')
  throw new LedgerError('BAD_REQUEST', `the cluster is not running; first run: ${remedy}`)
}

function removeData(layout: ClusterLayout, broker: ClusterProcess): void {
  for (const { groupName, configPath } of broker.nodes) {
    const store = storeOf(layout, broker, groupName)
    retryWhileInUse(() => rmSync(store, { recursive: true, force: true }))
    rmSync(configPath, { force: true })
  }
}

async function mqadmin(
  layout: ClusterLayout,
  groupName: string,
  ...words: string[]
): Promise<number> {
  const JAVA_OPT = clientOptions(layout) ?? process.env.JAVA_OPT
  const keys = hasUsers(layout) ? ['--credentials', credentialsPath(layout)] : []
  const argv = [...words, '--brokerName', groupName, ...keys, '-n', nameServerAddress(layout)]
  return await mqadminMain(argv, { ...process.env, JAVA_OPT })
}
