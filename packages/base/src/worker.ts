/** Starts the worker threads of this project, and follows how they end. */
import { existsSync } from 'node:fs'
import { setFlagsFromString } from 'node:v8'
import { Worker } from 'node:worker_threads'
import { LedgerError } from './errors.ts'
import { systemFunction } from './system-function.ts'

/**
 * A hot thread makes little garbage that lives long. A small space for new objects keeps a node's
 * memory bounded, and the thread's data in the processor's cache.
 */
const YOUNG_GENERATION_MB = 6
const HEAP_GROWTH_PERCENT = 40

/**
 * Starts a thread. `data` is its `workerData`.
 * @throws LedgerError BAD_CONFIG when a bundler has left the entry out: it copies what is imported
 */
export function startWorker(entry: URL, name: string, data: unknown): Worker {
  if (!existsSync(entry)) {
    throw new LedgerError(
      'BAD_CONFIG',
      'a bundler has joined RingLedger with this program and left out the files of its threads. ' +
        'Mark the package as external, for example with `esbuild --external:ringledger`, and have it ' +
        'in node_modules where the program runs',
    )
  }
  const resourceLimits = { maxYoungGenerationSizeMb: YOUNG_GENERATION_MB }
  return new Worker(entry, { name, workerData: data, resourceLimits })
}

/**
 * For the program that owns the process: threads that it starts from now on can give back the
 * memory that their start took.
 */
export function allowRelease(): void {
  setFlagsFromString('--expose-gc')
}

/**
 * For the program that owns the process: a heap grows by a fixed part between two full collections.
 * By itself V8 chooses between a tenth, so that a thread with many clients collects every few
 * seconds and delays their answers, and three times as much as is alive.
 */
export function steadyHeapGrowth(): void {
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWTH_PERCENT}`)
}

/**
 * Loading modules leaves garbage, a third of a thread's memory. An idle thread would keep it: V8
 * collects only when somebody asks for more, and gives pages back only as a last resort.
 */
export function releaseStartMemory(): void {
  const { gc } = globalThis as { gc?: (options: object) => void }
  if (gc === undefined) return
  gc({ type: 'major', execution: 'sync', flavor: 'last-resort' })
  // What the collection has freed outside of V8's heap stays with the C library otherwise.
  systemFunction('malloc_trim', { arguments: ['u64'], return: 'i32' })?.(0n)
}

/** Resolves when the thread has ended, also if that was before the call. */
export function whenEnded(worker: Worker): Promise<void> {
  if (worker.threadId < 0) return Promise.resolve()
  return new Promise((resolve) => worker.once('exit', () => resolve()))
}

/** An error loses its class on the way between threads but keeps its fields. */
export function asLedgerError(error: unknown): Error {
  const { code, message } = error as { code?: unknown; message: string }
  if (error instanceof LedgerError || typeof code !== 'string') return error as Error
  return new LedgerError(code as LedgerError['code'], message, { cause: error })
}
