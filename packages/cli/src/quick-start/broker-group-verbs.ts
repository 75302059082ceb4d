/** The verbs that change the group of a quick-start cluster while it runs: add, remove. */
import { rmSync } from 'node:fs'
import { LedgerError } from '@ringledger/base'
import { mqadminMain } from '../commands/mqadmin.ts'
import { clientOptions } from './certificates.ts'
import { storeOf, writeAddedBroker, writeMarker } from './config-files.ts'
import {
  type ClusterLayout,
  HOST,
  layoutOf,
  type Member,
  mostBrokers,
  nameServerAddress,
} from './layout.ts'
import { printClusterTable } from './mqadmin-table.ts'
import { runningPid } from './processes.ts'
import type { Say } from './say.ts'
import { startJoining } from './start.ts'
import { stopMember } from './stop.ts'
import { credentialsPath, hasUsers } from './users.ts'

/** Starts one more broker, which copies the log and then gets a vote. */
export async function add(layout: ClusterLayout, say: Say): Promise<number> {
  requireRunning(layout, say)
  const numbers = numbersOf(layout)
  const most = mostBrokers(layout)
  const free = Array.from({ length: most }, (_, at) => at).find((at) => !numbers.includes(at))
  if (free === undefined) {
    throw new LedgerError('BAD_REQUEST', `this cluster has ports for no more than ${most} brokers`)
  }
  const larger = layoutOf(layout.directory, { ...layout, numbers: [...numbers, free].sort() })
  const broker = larger.brokers.find(({ id }) => id === `n${free}`)!
  writeAddedBroker(larger, broker, say.command)
  say.step(`broker ${broker.id} on port ${broker.port}`)
  await startJoining(broker)
  for (const { groupName, peerPort } of broker.nodes) {
    const address = `${HOST}:${peerPort}`
    const code = await mqadmin(layout, groupName, 'addMember', '-i', broker.id, '-m', address)
    if (code === 0) continue
    await stopMember(broker)
    removeData(larger, broker)
    return code
  }
  writeMarker(larger)
  await printClusterTable(larger)
  return 0
}

/** Removes a broker from the group, stops it, and deletes its data. */
export async function remove(layout: ClusterLayout, id: string, say: Say): Promise<number> {
  requireRunning(layout, say)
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
  await stopMember(broker)
  removeData(layout, broker)
  const numbers = numbersOf(layout).filter((number) => `n${number}` !== id)
  writeMarker(layoutOf(layout.directory, { ...layout, numbers }))
  say.line(`${id} is stopped, and its data is deleted.`)
  return 0
}

function numbersOf({ brokers }: ClusterLayout): number[] {
  return brokers.map(({ id }) => Number(id.slice(1)))
}

function requireRunning(layout: ClusterLayout, say: Say): void {
  if (runningPid(layout.nameServer) !== undefined) return
  const way = say.command('start')
  throw new LedgerError('BAD_REQUEST', `the cluster is not running; first run: ${way}`)
}

function removeData(layout: ClusterLayout, broker: Member): void {
  for (const { groupName, configPath } of broker.nodes) {
    rmSync(storeOf(layout, broker, groupName), { recursive: true, force: true })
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
