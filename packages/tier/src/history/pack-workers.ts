/** Runs `buildPack`, which takes about a second, on another thread, or inline for a simulation. */
import { workerUrl } from '@ringledger/base'
import { type HashKey, loadHashKey } from './pack-messages.ts'
import { bufferOf, buildPack, type PackTask } from './pack-writer.ts'

/** The thread's exit returns its memory. A follower never starts it. */
const IDLE_TIMEOUT_MS = 10_000

export interface PackWorkers {
  readonly hashKey: HashKey
  /** Takes the task's buffers. */
  build(task: PackTask): Promise<Buffer>
}

export async function inlineWorkers(): Promise<PackWorkers> {
  const hashKey = await loadHashKey()
  return { hashKey, build: async (task) => buildPack(task, hashKey) }
}

export async function poolWorkers(): Promise<PackWorkers> {
  const { Piscina } = await import('piscina')
  const pool = new Piscina<PackTask, Uint8Array>({
    filename: workerUrl('./pack.worker.ts', import.meta.url).href,
    name: 'pack',
    minThreads: 0,
    maxThreads: 1,
    idleTimeout: IDLE_TIMEOUT_MS,
    // A thread that waits in `Atomics.wait` does not collect the buffers of its last task.
    atomics: 'disabled',
  })
  const build = async (task: PackTask): Promise<Buffer> => {
    const owned = task.index === undefined ? task.chunks : [...task.chunks, task.index.keys]
    // piscina derives this type from the wrong overload of `postMessage`.
    const transferList = owned.map(({ buffer }) => buffer) as never
    return bufferOf(await pool.run(task, { transferList }))
  }
  return { hashKey: await loadHashKey(), build }
}
