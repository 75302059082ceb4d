/** The entry point of a plain log's I/O thread, and the checks before it starts. */
import { join } from 'node:path'
import { LedgerError, workerUrl } from '@ringledger/base'
import { NodeDisk } from '@ringledger/io/readers'
import { plainLogFiles } from '../files/file-list.ts'
import type { LogPaths } from '../settings.ts'

/** The worker takes `PlainIoWorkerData`. It has started when it sends the note `recovered`. */
export const PLAIN_IO_ENTRY: URL = workerUrl('./io.worker.ts', import.meta.url)

/**
 * Such a log has messages that a broker in plain mode would not serve. @throws LedgerError
 * BAD_CONFIG naming it
 */
export function rejectRaftLog({ root, raftLog }: LogPaths): void {
  const groups = new NodeDisk().list(root).filter((name) => name.startsWith('dledger-'))
  const directories = [raftLog, ...groups.map((name) => join(root, name, 'data'))]
  const found = directories.find((directory) => plainLogFiles(directory).length > 0)
  if (found === undefined) return
  throw new LedgerError(
    'BAD_CONFIG',
    `enableDLegerCommitLog=false, but ${found} contains a Raft log, whose messages would not be ` +
      'served. Set it to true, or first convert the store to a plain one (mqadmin upgrade ' +
      'rollback); nothing was changed',
  )
}
