/** Starts RingLedger's worker threads and tracks their exit. */
import { existsSync } from 'node:fs'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Worker } from 'node:worker_threads'
import { LedgerError } from './errors.ts'
import { systemFunction } from './system/system-function.ts'

/**
 * Most threads create few long-lived objects. A small young generation bounds a replica's memory
 * and keeps a thread's data in the CPU cache.
 */
export const YOUNG_GENERATION_MIB = 6
const HEAP_GROWTH_PERCENT = 40
/** After this idle time, the start is over. */
const IDLE_MS = 2_000
/** Options of `mallopt`, and the value with which both start. */
const M_TRIM_THRESHOLD = -1
const M_MMAP_THRESHOLD = -3
const THRESHOLD_BYTES = 128 * 1024

/**
 * Starts a thread. `data` is its `workerData`.
 * @throws LedgerError BAD_CONFIG when a bundler has left the entry out: it copies what is imported
 */
export function startWorker(
  entry: URL,
  name: string,
  data: unknown,
  youngGenerationMib: number = YOUNG_GENERATION_MIB,
): Worker {
  if (!existsSync(entry)) {
    throw new LedgerError(
      'BAD_CONFIG',
      'a bundler has inlined RingLedger into this program and omitted its worker files. ' +
        'Mark the package as external, for example with `esbuild --external:ringledger`, and install ' +
        'it in node_modules where the program runs',
    )
  }
  const resourceLimits = { maxYoungGenerationSizeMb: youngGenerationMib }
  const options = { name, workerData: data, resourceLimits }
  if (!import.meta.url.endsWith('.ts')) return new Worker(entry, options)
  const sourceThread = new URL('./source-thread.ts', import.meta.url)
  return new Worker(sourceThread, { ...options, argv: [entry.href] })
}

/**
 * For the program that owns the process: lets its threads release their startup memory. Call this,
 * and whatever else sets a flag of V8, after the threads have started: a changed flag invalidates
 * the compiled code that Node.js ships, and each new thread then compiles Node.js' own modules.
 */
export function allowRelease(): void {
  setFlagsFromString('--expose-gc')
}

/**
 * For the program that owns the process: makes heaps grow by a fixed ratio between full
 * collections. By default V8 chooses between 10%, at which a thread with many clients collects
 * every few seconds and delays responses, and three times the live size.
 */
export function steadyHeapGrowth(): void {
  setFlagsFromString(`--heap-growing-percent=${HEAP_GROWTH_PERCENT}`)
}

/**
 * For the program that owns the process, if it must stay small. By default glibc raises its
 * thresholds until it keeps all that the compiler has freed.
 */
export function keepMemorySmall(): void {
  const mallopt = systemFunction('mallopt', { arguments: ['i32', 'i32'], return: 'i32' })
  for (const option of [M_TRIM_THRESHOLD, M_MMAP_THRESHOLD]) mallopt?.(option, THRESHOLD_BYTES)
}

/**
 * For the program that owns the process, if it holds many buffers. By default V8 counts new
 * buffers against the limit of the small heap, and so makes a full collection for every 10 MB.
 * With this, the limit grows with the live buffers. Other versions of V8 may reject the flag.
 */
export function growHeapWithBuffers(): void {
  if (!process.versions.v8.startsWith('14.')) return
  setFlagsFromString('--external-memory-accounted-in-global-limit')
}

/**
 * Loading modules leaves garbage, a third of a thread's memory. An idle thread would keep it,
 * because V8 collects only on allocation and returns pages only as a last resort.
 */
export function releaseStartMemory(): void {
  // Only contexts that are newer than `allowRelease` have the function.
  const gc = runInNewContext('globalThis.gc') as ((options: object) => void) | undefined
  if (gc === undefined) return
  gc({ type: 'major', execution: 'sync', flavor: 'last-resort' })
  // Otherwise the C library keeps the memory that was freed outside V8's heap.
  systemFunction('malloc_trim', { arguments: ['u64'], return: 'i32' })?.(0n)
}

/** Releases the startup memory of a thread without an event loop, once, when it has been idle. */
export class StartMemory {
  /** Undefined while the thread is busy, and Infinity after the release. */
  #idleSinceMs: number | undefined

  /** Called after each duty cycle. */
  releaseIfIdle(wasBusy: boolean): void {
    if (this.#idleSinceMs === Number.POSITIVE_INFINITY) return
    if (wasBusy) {
      this.#idleSinceMs = undefined
      return
    }
    const nowMs = performance.now()
    this.#idleSinceMs ??= nowMs
    if (nowMs - this.#idleSinceMs <= IDLE_MS) return
    this.#idleSinceMs = Number.POSITIVE_INFINITY
    releaseStartMemory()
  }
}

/** Resolves when the thread has exited, even if it did so before the call. */
export function whenEnded(worker: Worker): Promise<void> {
  if (worker.threadId < 0) return Promise.resolve()
  return new Promise((resolve) => worker.once('exit', () => resolve()))
}

/** An error sent between threads loses its class but keeps its fields. */
export function asLedgerError(error: unknown): Error {
  const { code, message } = error as { code?: unknown; message: string }
  if (error instanceof LedgerError || typeof code !== 'string') return error as Error
  return new LedgerError(code as LedgerError['code'], message, { cause: error })
}
