/**
 * Entry point of the broker thread. It has no event loop: it alternates between working and
 * sleeping on its doorbell, and polls for the main thread's commands when the bell rings.
 */
import { flushCompileCache } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { assert, LedgerError, releaseStartMemory, systemClock } from '@ringledger/base'
import { NodeDisk } from '@ringledger/io/readers'
import { Doorbell } from 'sharedarraybuffer-ringbuffer'
import type { BrokerCommand, BrokerWorkerData } from '../shared/wiring.ts'
import { BrokerThread } from './broker-thread.ts'

assert(parentPort !== null, 'the broker thread is started as a worker')
const mainPort = parentPort
/** After this idle time, startup is over and its memory can be released. */
const CALM_MS = 2_000
/** Infinity once the startup memory has been released. */
let idleSinceMs = systemClock.monotonicMs()
const data = workerData as BrokerWorkerData
const thread = new BrokerThread(data, {
  clock: systemClock,
  random: Math.random,
  processId: process.pid,
  disk: new NodeDisk(),
  bell: new Doorbell(data.shared.brokerBell),
  receive: () => receiveMessageOnPort(mainPort)?.message as BrokerCommand | undefined,
  note: (note) => mainPort.postMessage(note),
})

// Written now, because a process that is killed later would not write it.
flushCompileCache()
// The loop never returns to Node.js. Inside the module loader's call, each garbage collection would
// visit all handles that the loader has made.
await setImmediate()
releaseStartMemory()
try {
  while (!thread.takeCommand()) {
    thread.step()
    if (idleSinceMs === Number.POSITIVE_INFINITY) continue
    idleSinceMs = Math.max(idleSinceMs, thread.agent.busyAtMs)
    if (systemClock.monotonicMs() - idleSinceMs > CALM_MS) {
      idleSinceMs = Number.POSITIVE_INFINITY
      releaseStartMemory()
    }
  }
} catch (error) {
  // While closing, a response may find a full ring that nobody empties any more.
  if (!thread.isClosing || !(error instanceof LedgerError) || error.code !== 'CLOSED') throw error
}
thread.close()
mainPort.close()
