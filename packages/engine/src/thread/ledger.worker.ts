/**
 * Entry point of a ledger's consensus thread. An uncaught error terminates the thread and the
 * ledger. A failed start closes the store first, so that the I/O thread exits too.
 */
import { parentPort, workerData } from 'node:worker_threads'
import { assert, blockForDescriptors } from '@ringledger/base'
import type { LedgerCommand, LedgerNote, LedgerWorkerData } from '../shared/ledger-notes.ts'
import { closeStore, LedgerThread } from './ledger-thread.ts'

assert(parentPort !== null, 'the consensus thread is started as a worker')
const port = parentPort
const data = workerData as LedgerWorkerData
let thread: LedgerThread | undefined
try {
  thread = new LedgerThread(data, (note: LedgerNote) => {
    port.postMessage(note)
    if (note.kind === 'closed') port.close()
  })
  const started = thread
  port.on('message', (command: LedgerCommand) => started.onCommand(command))
  await thread.start()
  blockForDescriptors()
} catch (error) {
  if (thread === undefined) closeStore(data.shared)
  else await thread.abandonStart()
  throw error
}
