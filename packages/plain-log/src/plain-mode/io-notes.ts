/**
 * The startup data and the notifications of a plain log's I/O thread. Plain data, because it is
 * sent between threads.
 */
import type { LogNote } from '@ringledger/base'
import type { LogArenaShared } from 'sharedarraybuffer-ringbuffer'
import type { PlainIoConfig } from './io-agent.ts'
import type { PlainIoShared } from './io-words.ts'
import type { PlainRecovered } from './recovery.ts'

export interface PlainIoWorkerData {
  /** storePathRootDir */
  readonly root: string
  /** `LogPaths.notes` */
  readonly notes: readonly string[]
  readonly config: PlainIoConfig
  readonly arena: LogArenaShared
  readonly io: PlainIoShared
  readonly coreBell: SharedArrayBuffer
}

/** From the I/O thread to the main thread. */
export type PlainIoNote = { kind: 'recovered'; recovered: PlainRecovered } | LogNote
