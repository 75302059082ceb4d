/**
 * Entry point of the I/O thread. It opens the store, reports the result of recovery, and runs until
 * the CLOSE command. Its event loop runs only while the space of removed files is being freed. An
 * uncaught error terminates the thread and the process.
 */
import { parentPort, workerData } from 'node:worker_threads'
import { assert, blockForDescriptors, StartMemory, saveCompileCache } from '@ringledger/base'
import { Doorbell, LogArena } from 'sharedarraybuffer-ringbuffer'
import { NodeDisk } from '../disk/disk-node.ts'
import { Reclaimer } from '../disk/reclaimer.ts'
import { openStore } from '../store/recovery.ts'
import { IoAgent } from './io-agent.ts'
import type { IoWorkerData, IoWorkerMessage } from './io-worker-data.ts'

assert(parentPort !== null, 'the IO worker is started as a worker')
const { config, arena, port, coreDoorbell } = workerData as IoWorkerData
const reclaimer = new Reclaimer(new Doorbell(port.doorbell))
const { store, recovered } = openStore(config, new NodeDisk(reclaimer))
const agent = new IoAgent({ store, port, arena: new LogArena(arena), coreDoorbell })
parentPort.postMessage({ type: 'recovered', recovered } satisfies IoWorkerMessage)
saveCompileCache()

blockForDescriptors()
const startMemory = new StartMemory()
while (!agent.closed) {
  const wasBusy = agent.duty()
  startMemory.releaseIfIdle(wasBusy)
  if (!wasBusy) reclaimer.wait(agent.sleepMs, agent.hasWork)
  if (reclaimer.needsTurn()) await reclaimer.turn()
}
await reclaimer.close()
