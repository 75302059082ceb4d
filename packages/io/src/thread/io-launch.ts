/**
 * Starts the I/O thread from the main thread. Invariant: other threads use the arena only after the
 * store is open and the end of its log is known.
 */
import type { Worker } from 'node:worker_threads'
import { asLedgerError, LedgerError, startWorker, workerUrl } from '@ringledger/base'
import type { Recovered } from '../files/recovered.ts'
import type { IoWorkerData, IoWorkerMessage } from './io-worker-data.ts'

/**
 * Resolves when the store is open. The core thread must then call
 * `arena.reset(recovered.tail.endPosition)` before its first claim. Rejects with the error of
 * `openStore`. The worker exits after the CLOSE command. If it exits for another reason, the
 * process must exit too.
 */
export function startIoWorker(
  data: IoWorkerData,
  name = 'io',
): Promise<{ worker: Worker; recovered: Recovered }> {
  return new Promise((resolve, reject) => {
    const worker = startWorker(workerUrl('./io.worker.ts', import.meta.url), name, data)
    const onEnd = (exitCode: number): void => {
      reject(
        new LedgerError(
          'CLOSED',
          `the I/O thread exited with code ${exitCode} before it was ready`,
        ),
      )
    }
    worker.once('error', (error) => reject(asLedgerError(error)))
    worker.once('exit', onEnd)
    worker.once('message', (message: IoWorkerMessage) => {
      worker.off('exit', onEnd)
      if (data.config.asyncFlush) startAppendWorker(data, name.replace('io', 'append'), worker)
      resolve({ worker, recovered: message.recovered })
    })
  })
}

/** To the owner it is a part of the I/O thread: it fails as that thread, and exits with it. */
function startAppendWorker(data: IoWorkerData, name: string, io: Worker): void {
  const worker = startWorker(workerUrl('./append.worker.ts', import.meta.url), name, data)
  worker.once('error', (error) => io.emit('error', error))
  io.once('exit', () => void worker.terminate())
}
