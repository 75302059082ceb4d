/**
 * A thread that runs ranges of seeds and reports what became of each seed. A mutation is applied
 * before the code under test is loaded.
 */
import { parentPort, workerData } from 'node:worker_threads'
import { plant } from '../bugs/plant.ts'
import { bugNamed } from '../bugs/registry.ts'
import type { SeedRange, SimWorkerData, WorkerReport } from './seed-range.ts'

const { mutation, ticks, members } = workerData as SimWorkerData
if (mutation !== '') plant(bugNamed(mutation, 'log'))
const { settingsOf } = await import('./settings.ts')
const { SimMemory, World } = await import('./world.ts')
const { addCounts, noCounts } = await import('./counts.ts')
const memory = new SimMemory()

parentPort?.on('message', async ({ from, count }: SeedRange) => {
  const report: WorkerReport = { counts: noCounts(), failures: [] }
  for (let seed = from; seed < from + count; seed++) {
    const world = new World(settingsOf(seed, ticks, members), memory)
    const { counts, failure, tick } = await world.run()
    addCounts(report.counts, counts)
    if (failure !== '') report.failures.push({ seed, tick, failure })
  }
  parentPort?.postMessage(report)
})
