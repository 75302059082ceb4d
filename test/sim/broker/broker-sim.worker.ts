/** A thread that runs the seeds which it is sent, and reports the result of each. */
import { parentPort, workerData } from 'node:worker_threads'
import type { SeedRange } from '../seed-range.ts'
import { loadWorld } from './loader.ts'

const { World } = await loadWorld(workerData as string)

// Errors are frequent here, and their stacks cost time. The replay of a seed shows them.
Error.stackTraceLimit = 1

parentPort?.on('message', async ({ from }: SeedRange) => {
  parentPort?.postMessage(await new World(from).run())
})
