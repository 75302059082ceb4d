/** Entry of the tier thread. The main thread terminates it, on a leader after a last upload. */
import { parentPort, workerData } from 'node:worker_threads'
import { NodeDisk } from '@ringledger/io/readers'
import { openObjectStore } from '@ringledger/tier'
import { LogArena } from 'sharedarraybuffer-ringbuffer'
import { objectStoreOf } from '../settings/object-store-keys.ts'
import type { BackupRequest, TierWorkerData } from '../shared/wiring.ts'
import { startBackup } from './tier-thread.ts'

const data = workerData as TierWorkerData
const store = await openObjectStore(objectStoreOf(data.settings))
const backup = startBackup(data, store, new NodeDisk(), (note) => parentPort?.postMessage(note))
parentPort?.on('message', async (message: BackupRequest | { kind: 'close' }) => {
  if (message.kind === 'backup') return backup.onProgress(message.progress)
  const problem = await backup.finish(new LogArena(data.shared.arena).committed)
  parentPort?.postMessage({ kind: 'closed', problem })
})
parentPort?.postMessage({ kind: 'ready' })
