/** Entry point of the append thread. It is terminated when the I/O thread has exited. */
import { workerData } from 'node:worker_threads'
import { blockForDescriptors } from '@ringledger/base'
import { NodeDisk } from '../disk/disk-node.ts'
import { AppendAgent } from './append-agent.ts'
import type { IoWorkerData } from './io-worker-data.ts'

const agent = new AppendAgent(workerData as IoWorkerData, new NodeDisk())
blockForDescriptors()
for (;;) {
  agent.duty()
  agent.port.doorbell.wait(Number.POSITIVE_INFINITY, agent.hasWork)
}
