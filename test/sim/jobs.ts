/** Runs ranges of seeds on several threads and hands the ranges out in order. */
import { setFlagsFromString } from 'node:v8'
import { Worker } from 'node:worker_threads'
import type { SeedRange, SimWorkerData, WorkerReport } from './seed-range.ts'

interface Ranges<Report> {
  readonly from: number
  readonly seeds: number
  readonly jobs: number
  /** Number of seeds that a thread gets at a time. */
  readonly rangeSeeds: number
  /** Returns false when no further range should begin. */
  onReport(report: Report): boolean
}

export type JobOptions = Ranges<WorkerReport> & SimWorkerData

/**
 * Each simulated process has large buffers, so by default V8 collects the whole heap many times
 * per seed. Call this before a thread starts. Other versions of V8 may reject the flags.
 */
export function enlargeHeaps(): void {
  if (!process.versions.v8.startsWith('14.')) return
  setFlagsFromString('--external-memory-accounted-in-global-limit')
  setFlagsFromString('--initial-old-space-size=512')
  setFlagsFromString('--min-semi-space-size=32')
}

/** Runs seeds of the log's simulation. */
export function runJobs(options: JobOptions): Promise<void> {
  const { mutation, ticks, members } = options
  const workerData: SimWorkerData = { mutation, ticks, members }
  return runRanges(new URL('./sim.worker.ts', import.meta.url), workerData, options)
}

/** Resolves when all seeds were run, or when `onReport` ended it. */
export async function runRanges<Report>(
  url: URL,
  workerData: unknown,
  options: Ranges<Report>,
): Promise<void> {
  const { from, seeds, rangeSeeds } = options
  const end = from + seeds
  let next = from
  const serve = (worker: Worker): Promise<void> =>
    new Promise((resolve, reject) => {
      const more = (): void => {
        if (next >= end) {
          worker.terminate().then(() => resolve(), reject)
          return
        }
        const count = Math.min(rangeSeeds, end - next)
        worker.postMessage({ from: next, count } satisfies SeedRange)
        next += count
      }
      worker.on('message', (report: Report) => {
        if (!options.onReport(report)) next = end
        more()
      })
      worker.on('error', reject)
      more()
    })
  const count = Math.max(1, Math.min(options.jobs, Math.ceil(seeds / rangeSeeds)))
  await Promise.all(
    Array.from({ length: count }, () => serve(new Worker(url, { workerData, name: 'sim' }))),
  )
}
