/** Entry point of a witness's core thread. Its only command is to close. */
import { parentPort, workerData } from 'node:worker_threads'
import { assert, blockForDescriptors, saveCompileCache } from '@ringledger/base'
import { startPulse } from '../shared/pulses.ts'
import type { CoreNote, WitnessWorkerData } from '../shared/wiring.ts'
import { WitnessThread } from './witness-thread.ts'

assert(parentPort !== null, "the witness's core thread is started as a worker")
const port = parentPort
const witness = new WitnessThread(workerData as WitnessWorkerData, (note: CoreNote) => {
  port.postMessage(note)
})
port.once('message', () => void witness.close().then(() => port.close()))
await witness.start()
blockForDescriptors()
startPulse((workerData as WitnessWorkerData).pulses, 'core')
saveCompileCache()
