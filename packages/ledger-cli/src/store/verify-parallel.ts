/** Verifies the segments of a large store on several threads. The report is that of one thread. */
import { availableParallelism } from 'node:os'
import { workerUrl } from '@ringledger/base'
import type { IntactRun, SegmentTask } from './intact-run.ts'
import { SegmentReader } from './segment-reader.ts'
import { readMark } from './slot-reader.ts'
import type { StoreDirectory } from './store-directory.ts'
import { type StoreReport, type VerifyOptions, verifyAround } from './verify-store.ts'

/** The threads must have at least this much to share, to make up for their start. */
const POOL_FROM_BYTES: number = 1024 ** 3
/** Each thread reads another file, and the disk is shared. */
const MAX_DEFAULT_JOBS = 4

export interface ParallelOptions extends VerifyOptions {
  /** The number of threads. By default it depends on the cores and on the size of the store. */
  readonly jobs?: number | undefined
}

/** @throws an error of the file system */
export async function verifyInParallel(
  store: StoreDirectory,
  options: ParallelOptions,
): Promise<StoreReport> {
  return verifyAround(await findRuns(store, options), store, options)
}

async function findRuns(store: StoreDirectory, options: ParallelOptions): Promise<IntactRun[]> {
  const mark = readMark(store.markPath)
  const data = new SegmentReader(store.dataDirectory, mark.segmentBytes)
  const { files, segmentBytes, firstPosition, endPosition } = data
  // One thread would verify the first segment in the same time.
  const isLarge = mark.position - firstPosition - segmentBytes >= POOL_FROM_BYTES
  const { jobs = isLarge ? Math.min(availableParallelism(), MAX_DEFAULT_JOBS) : 1 } = options
  const threads = Math.min(jobs, files.length)
  if (threads < 2) return []
  const { Piscina } = await import('piscina')
  const pool = new Piscina<SegmentTask, IntactRun | undefined>({
    filename: workerUrl('./intact-run.worker.ts', import.meta.url).href,
    name: 'findIntactRun',
    minThreads: threads,
    maxThreads: threads,
  })
  const runs: IntactRun[] = []
  let doneBytes = 0
  const verify = async (position: number): Promise<void> => {
    const run = await pool.run({ store, segmentBytes, position })
    if (run === undefined) return
    runs.push(run)
    doneBytes += run.sizeBytes
    options.onProgress?.(doneBytes, endPosition - firstPosition)
  }
  try {
    await Promise.all(files.map(({ base }) => verify(base)))
    return runs
  } finally {
    await pool.destroy()
  }
}
