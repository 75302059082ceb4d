/**
 * What the IO thread of a plain log is given, and what it reports. Plain data, because it travels
 * between threads.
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

/** From the IO thread to the main thread. */
export type PlainIoNote = { kind: 'recovered'; recovered: PlainRecovered } | LogNote
