/** Entry of the reader thread. The main thread terminates it: it has nothing to save. */

import { parentPort, workerData } from 'node:worker_threads'
import { saveCompileCache, systemClock } from '@ringledger/base'
import { NodeDisk } from '@ringledger/io/readers'
import { startPulse } from '../shared/pulses.ts'
import type { BrokerShared } from '../shared/wiring.ts'
import { ReaderThread } from './reader-thread.ts'

const { reader, pulses } = workerData as Pick<BrokerShared, 'reader' | 'pulses'>
new ReaderThread(reader, new NodeDisk(), systemClock)
startPulse(pulses, 'reader')
parentPort?.postMessage({ kind: 'ready' })
saveCompileCache()
