/**
 * The thread of {@link TailThread}. Consumers need one of their own, or they would wait for the
 * load.
 */
import { parentPort, workerData } from 'node:worker_threads'
import { type PullOptions, Tail } from './pull-load.ts'

const tail = await Tail.start(workerData as PullOptions)
parentPort?.on('message', async (asked: 'counts' | 'end') => {
  if (asked === 'counts') await tail.firstRead()
  if (asked === 'end') tail.end()
  parentPort?.postMessage(tail.counts)
  if (asked === 'end') parentPort?.close()
})
parentPort?.postMessage(tail.counts)
