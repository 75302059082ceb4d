/** A thread that runs the seeds which it is sent, and reports the result of each. */
import { parentPort, workerData } from 'node:worker_threads'
import type { SeedRange } from '../seed-range.ts'
import type { Features } from './features/table.ts'
import { loadWorld } from './loader.ts'

export interface BrokerWorkerData {
  /** The name of a planted bug, or empty. */
  readonly mutation: string
  /** Undefined: those of each seed's number. */
  readonly features?: Features | undefined
}

const { mutation, features } = workerData as BrokerWorkerData
const { World } = await loadWorld(mutation)

// Errors are frequent here, and their stacks cost time. The replay of a seed shows them.
Error.stackTraceLimit = 1

parentPort?.on('message', async ({ from }: SeedRange) => {
  parentPort?.postMessage(await new World(from, features).run())
})
