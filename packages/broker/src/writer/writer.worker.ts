/** Entry of the writer thread. The main thread terminates it after the broker thread has closed. */
import { setImmediate } from 'node:timers/promises'
import { parentPort, workerData } from 'node:worker_threads'
import { blockForDescriptors, saveCompileCache } from '@ringledger/base'
import { NodeDisk, Reclaimer } from '@ringledger/io/readers'
import { Doorbell } from 'sharedarraybuffer-ringbuffer'
import type { WriterWorkerData } from '../shared/wiring.ts'
import { WriterThread } from './writer-thread.ts'

const data = workerData as WriterWorkerData
const reclaimer = new Reclaimer(new Doorbell(data.writer.bell))
blockForDescriptors()
const thread = new WriterThread(data, new NodeDisk(reclaimer), reclaimer)
parentPort?.postMessage({ kind: 'ready' })
saveCompileCache()
// As in the broker thread, the loop must not run inside the module loader's call.
await setImmediate()
for (;;) {
  thread.step()
  if (reclaimer.needsTurn()) await reclaimer.turn()
}
