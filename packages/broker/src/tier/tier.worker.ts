/** Entry of the tier thread. The main thread terminates it, on a leader after a last upload. */

import { parentPort, workerData } from 'node:worker_threads'
import { blockForDescriptors } from '@ringledger/base'
import { NodeDisk } from '@ringledger/io/readers'
import { objectStoreOf } from '@ringledger/settings'
import { openObjectStore, poolWorkers } from '@ringledger/tier'
import { startPulse } from '../shared/pulses.ts'
import { type TierRequest, type TierWorkerData, transferListOf } from '../shared/wiring.ts'
import { keysInFile } from './current-keys.ts'
import { TierThread } from './tier-thread.ts'

const data = workerData as TierWorkerData
const thread = new TierThread(data, {
  store: await openObjectStore({
    ...objectStoreOf(data.settings),
    currentKeys: () => keysInFile(data.settings),
  }),
  disk: new NodeDisk(),
  workers: await poolWorkers(),
  note: (report) => parentPort?.postMessage(report, transferListOf(report)),
})
parentPort?.on('message', async (message: TierRequest | { kind: 'close' }) => {
  if (message.kind !== 'close') return thread.onRequest(message)
  parentPort?.postMessage({ kind: 'closed', problem: await thread.finishBackup() })
})
blockForDescriptors()
startPulse(data.shared.pulses, 'tier')
parentPort?.postMessage({ kind: 'ready' })
