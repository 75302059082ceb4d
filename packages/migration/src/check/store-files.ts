/** Locates the commit log and the other relevant files of a store. Read-only. */
import { existsSync, readFileSync, statSync } from 'node:fs'
import { basename, join } from 'node:path'
import { LedgerError } from '@ringledger/base'
import { isDirectory, names, readQueueEnds } from '@ringledger/plain-log'
import { offsetOfFileName } from '@ringledger/protocol'

export interface LogFile {
  readonly path: string
  readonly offset: number
  readonly sizeBytes: number
}

export interface StoreFiles {
  readonly root: string
  readonly log: readonly LogFile[]
  readonly foreignFiles: readonly string[]
  readonly abort: boolean
  readonly checkpoint?: { readonly physicTimeMs: number; readonly logicTimeMs: number }
  readonly raftDirectories: readonly string[]
  /** In controller mode: the latest master epoch recorded in this store. */
  readonly epoch?: number
  /** `topic/queue=units` for every consume queue. */
  readonly consumeQueues: readonly string[]
}

export interface StorePaths {
  readonly root: string
  /** `storePathCommitLog`, if it is not below the root; several are joined by commas. */
  readonly commitLog?: string
}

/** @throws LedgerError BAD_REQUEST when the directory does not exist */
export function findStore({ root, commitLog }: StorePaths): StoreFiles {
  if (!isDirectory(root)) {
    throw new LedgerError(
      'BAD_REQUEST',
      `${root} is not a directory: specify the broker's storePathRootDir`,
    )
  }
  const directories = commitLog?.split(',') ?? [join(root, 'commitlog')]
  const checkpoint = readCheckpoint(join(root, 'checkpoint'))
  const epoch = readEpoch(join(root, 'epochFileCheckpoint'))
  return {
    root,
    ...listLogFiles(...directories),
    abort: existsSync(join(root, 'abort')),
    ...(checkpoint === undefined ? {} : { checkpoint }),
    ...(epoch === undefined ? {} : { epoch }),
    raftDirectories: names(root).filter(
      (name) => /^dledger-/.test(name) && names(join(root, name, 'data')).length > 0,
    ),
    consumeQueues: consumeQueues(root),
  }
}

/**
 * The log files of directories, of a plain or a Raft log, and the files that do not belong there.
 */
export function listLogFiles(
  ...directories: readonly string[]
): Pick<StoreFiles, 'log' | 'foreignFiles'> {
  const log: LogFile[] = []
  const foreignFiles: string[] = []
  const paths = directories.flatMap((one) => names(one).map((name) => join(one, name)))
  for (const path of paths) {
    const name = basename(path)
    const offset = offsetOfFileName(name)
    // Brokers ignore directories there, too.
    if (isDirectory(path)) continue
    if (offset === undefined) foreignFiles.push(name)
    else log.push({ path, offset, sizeBytes: statSync(path).size })
  }
  log.sort((left, right) => left.offset - right.offset)
  return { log, foreignFiles }
}

function readCheckpoint(path: string): StoreFiles['checkpoint'] {
  if (!existsSync(path)) return undefined
  const bytes = readFileSync(path)
  if (bytes.length < 24) return undefined
  return {
    physicTimeMs: Number(bytes.readBigInt64BE(0)),
    logicTimeMs: Number(bytes.readBigInt64BE(8)),
  }
}

/** The number of lines, their checksum, and a line `epoch-offset` for each Master. */
function readEpoch(path: string): number | undefined {
  if (!existsSync(path)) return undefined
  const last = readFileSync(path, 'utf8').trimEnd().split('\n').slice(2).at(-1)
  const [, epoch] = /^(\d{1,10})-\d+\s*$/.exec(last ?? '') ?? []
  return epoch === undefined ? undefined : Number(epoch)
}

function consumeQueues(root: string): string[] {
  return readQueueEnds(root)
    .map(({ topic, queueId, nextOffset }) => `${topic}/${queueId}=${nextOffset}`)
    .sort()
}
