/** The heavy tenant of `quotas`, on a thread of its own, so that it does not delay the quiet client. */
import { parentPort, workerData } from 'node:worker_threads'
import { readBacklog } from '../flow/backlog.ts'
import type { Subscription } from '../flow/consumer-group.ts'
import { sendLoad } from '../load/send-load.ts'
import { target } from './measure-send.ts'

export type NeighbourLoad = { readonly seconds: number } & (
  | { readonly address: string; readonly topic: string; readonly window: number }
  | { readonly reader: Subscription; readonly ends: readonly number[] }
)

/** Returns the messages per second that it has stored or received. */
async function run(load: NeighbourLoad): Promise<number> {
  const { seconds } = load
  if ('window' in load) {
    const { address, topic, window } = load
    const result = await sendLoad({ ...target(address, topic), window, warmupSeconds: 1, seconds })
    return result.acknowledgedPerSecond
  }
  const startMs = performance.now()
  let messages = 0
  for (let leftMs = (seconds + 1) * 1000; leftMs > 0; ) {
    const read = { readers: [load.reader], ends: load.ends, limitMs: leftMs, drainMs: 0 }
    messages += (await readBacklog(read)).messages
    leftMs = (seconds + 1) * 1000 - (performance.now() - startMs)
  }
  return (messages * 1000) / (performance.now() - startMs)
}

// Loading the modules is no part of the load.
parentPort?.postMessage('started')
parentPort?.postMessage(await run(workerData as NeighbourLoad))
