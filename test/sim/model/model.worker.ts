/** A thread that runs the seeds which it is sent, and shrinks the scripts that fail. */
import { parentPort, workerData } from 'node:worker_threads'
import type { SeedRange } from '../seed-range.ts'
import { loadModel } from './loader.ts'

const { runSeed } = await loadModel(workerData as string)

parentPort?.on('message', async ({ from }: SeedRange) => {
  parentPort?.postMessage(await runSeed(from))
})
