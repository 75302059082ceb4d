/** Starts one replica of a broker group from the main thread: a data replica, or a witness. */
import type { DebugSink, LogSink } from '@ringledger/base'
import { ResponseCode } from '@ringledger/protocol'
import { isPlain, isWitness, type NodeSettings } from '@ringledger/settings'
import type { ChangeBrokerGroups } from '../shared/broker-group-changes.ts'
import type { TellProgress } from '../shared/start-progress.ts'
import { FenceableReplica, type StartReplica } from './fenceable-replica.ts'
import type { BrokerStatus, RunningBroker } from './node-state.ts'
import { makeStorePrivate } from './private-store.ts'

export type { BrokerStatus, RunningBroker }
export type BrokerLog = LogSink

/** In this process, so that their threads can be told apart. */
let replicasStarted = 0

/**
 * `tellProgress` receives the startup progress until the promise resolves; later it is in the
 * status. `onWaits` is called while a new broker group waits for replicas: clients can already
 * connect, and get an error that explains the wait. `changeGroups` adds and removes broker groups,
 * if the process supports several. `debugLog` receives the debug lines, `log` all others. Throws
 * LedgerError: PORT_BUSY, CORRUPT, BAD_REQUEST (another process holds the store), BAD_CONFIG,
 * DISK_FULL (a start needs a little space).
 */
export async function startBroker(
  settings: NodeSettings,
  log: BrokerLog,
  tellProgress: TellProgress = () => {},
  onWaits: () => void = () => {},
  changeGroups: ChangeBrokerGroups = rejectChange,
  debugLog?: DebugSink,
): Promise<RunningBroker> {
  makeStorePrivate(settings)
  const place = ++replicasStarted
  const start: StartReplica = async (own, onSuperseded) => {
    // Imported here, so that a witness does not spend memory on the code of a broker.
    if (isWitness(own)) {
      const { WitnessProcess } = await import('./witness-process.ts')
      const witness = new WitnessProcess(own, log, debugLog, place, onSuperseded)
      await witness.start(tellProgress)
      return witness
    }
    const { BrokerProcess } = await import('./broker-process.ts')
    const broker = new BrokerProcess(own, log, {
      place,
      tellProgress,
      changeGroups,
      debugLog,
      onSuperseded,
    })
    await broker.start(onWaits)
    return broker
  }
  if (isPlain(settings)) return await start(settings, () => {})
  const replica = new FenceableReplica(settings, log, place, start)
  await replica.start()
  return replica
}

async function rejectChange(): ReturnType<ChangeBrokerGroups> {
  const remark = 'this process does not support adding or removing broker groups'
  return { code: ResponseCode.REQUEST_CODE_NOT_SUPPORTED, remark }
}
