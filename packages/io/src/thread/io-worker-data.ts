/** The startup messages between the I/O thread and its parent. */
import type { LogArenaShared } from 'sharedarraybuffer-ringbuffer'
import type { StoreConfig } from '../files/config.ts'
import type { Recovered } from '../files/recovered.ts'
import type { IoPort } from './io-port.ts'

/** `workerData` of `io.worker.ts`. */
export interface IoWorkerData {
  readonly config: StoreConfig
  readonly arena: LogArenaShared
  readonly port: IoPort
  /** The doorbell of the thread that owns the `IoClient`. */
  readonly coreDoorbell: SharedArrayBuffer
}

/** The only message from the I/O thread to its parent. */
export interface IoWorkerMessage {
  readonly type: 'recovered'
  readonly recovered: Recovered
}
