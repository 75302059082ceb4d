/**
 * Entry point of a plain log's I/O thread: locks and opens the store, then writes until it is
 * closed. An uncaught error terminates the thread and the process.
 */
import { join } from 'node:path'
import { parentPort, workerData } from 'node:worker_threads'
import { assert, blockForDescriptors, makeDirectory } from '@ringledger/base'
import { NodeDisk } from '@ringledger/io'
import { Doorbell } from 'sharedarraybuffer-ringbuffer'
import { isForeign, keepExpiredQueues, takeOverTables } from '../state/foreign-state.ts'
import { saveOwnListing } from '../state/queue-listing.ts'
import { forgetForeignRun } from './foreign-run.ts'
import { PlainIoAgent } from './io-agent.ts'
import type { PlainIoNote, PlainIoWorkerData } from './io-notes.ts'
import { recoverPlainLog } from './recovery.ts'
import { rejectRunningApache } from './running-apache.ts'

const LOCK_REFRESH_MS = 5_000

assert(parentPort !== null, 'the IO thread is started as a worker')
const port = parentPort
const { root, notes, config, arena, io, coreBell } = workerData as PlainIoWorkerData
const disk = new NodeDisk()
makeDirectory(root)
const lock = disk.lock(join(root, 'ringledger-lock'))
try {
  rejectRunningApache(root)
  forgetForeignRun(root, notes, (line) => note({ kind: 'log', level: 'info', line }))
  const wasForeign = isForeign({ root, notes })
  if (wasForeign) takeOverTables(root)
  const recovered = recoverPlainLog(config.directories, config.fileBytes, (level, line, event) =>
    note({ kind: 'log', level, line, event }),
  )
  if (wasForeign) keepExpiredQueues(root, recovered.firstPosition)
  if (wasForeign) saveOwnListing(root)
  const nowMs = (): number => performance.now()
  const { endPosition } = recovered
  const agent = new PlainIoAgent({ config, disk, arena, io, coreBell, endPosition, nowMs })
  note({ kind: 'recovered', recovered })
  blockForDescriptors()
  run(agent)
  agent.close()
} finally {
  lock.release()
}
port.close()

function run(agent: PlainIoAgent): void {
  const bell = new Doorbell(io.bell)
  let refreshedMs = performance.now()
  while (!agent.done) {
    if (performance.now() - refreshedMs >= LOCK_REFRESH_MS) {
      lock.refresh()
      refreshedMs = performance.now()
    }
    if (!agent.duty()) bell.wait(agent.waitMs, () => agent.hasWork || agent.done)
  }
}

function note(message: PlainIoNote): void {
  port.postMessage(message)
}
