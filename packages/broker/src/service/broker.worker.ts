/**
 * Entry point of the broker thread. It has no event loop: it alternates between working and
 * sleeping on its doorbell, and polls for the main thread's commands when the bell rings.
 */
import { setImmediate } from 'node:timers/promises'
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import {
  assert,
  blockForDescriptors,
  InvariantError,
  LedgerError,
  release,
  StartMemory,
  saveCompileCache,
  systemClock,
} from '@ringledger/base'
import { NodeDisk } from '@ringledger/io/readers'
import { Doorbell } from 'sharedarraybuffer-ringbuffer'
import type { BrokerCommand, BrokerWorkerData } from '../shared/wiring.ts'
import { BrokerThread } from './broker-thread.ts'

assert(parentPort !== null, 'the broker thread is started as a worker')
const mainPort = parentPort
const data = workerData as BrokerWorkerData
// It reads a file at its first call, for which a request would wait.
release()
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
saveCompileCache()
// The loop never returns to Node.js. Inside the module loader's call, each garbage collection would
// visit all handles that the loader has made.
await setImmediate()
blockForDescriptors()
const startMemory = new StartMemory()
try {
  while (!thread.takeCommand()) {
    const { busyAtMs } = thread.agent
    thread.step()
    startMemory.releaseIfIdle(thread.agent.busyAtMs !== busyAtMs)
  }
} catch (error) {
  // While closing, a response may find a full ring that nobody empties any more.
  const cause = error instanceof InvariantError ? error.cause : error
  if (!thread.isClosing || !(cause instanceof LedgerError) || cause.code !== 'CLOSED') throw error
}
while (!thread.close());
mainPort.close()
