/** The thread of the backlog readers. On the live consumers' thread they would delay those. */
import { parentPort } from 'node:worker_threads'
import { type BacklogRead, readBacklog } from './backlog.ts'

parentPort?.on('message', async (read: BacklogRead) => {
  parentPort?.postMessage(await readBacklog(read))
})
