/** Entry of the reader thread. The main thread terminates it: it has nothing to save. */
import { flushCompileCache } from 'node:module'
import { parentPort, workerData } from 'node:worker_threads'
import { NodeDisk } from '@ringledger/io/readers'
import type { ReaderShared } from '../shared/reader-port.ts'
import { ReaderThread } from './reader-thread.ts'

new ReaderThread(workerData as ReaderShared, new NodeDisk())
parentPort?.postMessage({ kind: 'ready' })
flushCompileCache()
