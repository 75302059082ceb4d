/** Entry of the tier thread. The main thread terminates it: it has nothing to save. */
import { parentPort, workerData } from 'node:worker_threads'
import { NodeDisk } from '@ringledger/io/readers'
import { openObjectStore } from '@ringledger/tier'
import { objectStoreOf } from '../settings/object-store-keys.ts'
import type { BackupRequest, TierWorkerData } from '../shared/wiring.ts'
import { startBackup } from './tier-thread.ts'

const data = workerData as TierWorkerData
const store = await openObjectStore(objectStoreOf(data.settings))
const backup = startBackup(data, store, new NodeDisk(), (note) => parentPort?.postMessage(note))
parentPort?.on('message', ({ progress }: BackupRequest) => backup.onProgress(progress))
parentPort?.postMessage({ kind: 'ready' })
