/** Deliberate bugs around the writer thread, each with the test of the store that must find it. */
import type { SourceEdit } from '../../support/planted-bugs.ts'

interface Bug extends SourceEdit {
  /** The beginning of the test's name. */
  readonly test: string
}

function bug(test: string, file: string, find: string, replace: string): Bug {
  return { test, file: `packages/store/src/store/${file}`, find, replace }
}

export const BUGS: Readonly<Record<string, Bug>> = {
  'job-before-log': bug(
    'nothing is written',
    'writer/store-files.ts',
    'position <= (this.#log?.durable ?? 0)',
    'true',
  ),
  'read-without-pending-writes': bug(
    'units and keys are read',
    'cache/reads-in-flight.ts',
    'writes.length === 0',
    'true',
  ),
  'job-dropped-on-full-disk': bug(
    'units and keys are read',
    'writer/store-writer.ts',
    'job.isOptional !== true || ',
    '',
  ),
  'index-entries-cached-early': bug(
    'a key is found',
    'index/index-file.ts',
    'isWritten ? stableBytes : Infinity',
    'Infinity',
  ),
  'index-slots-stay-cached': bug(
    'a key is found',
    'writer/store-files.ts',
    'cache?.forgetFile(job.path)\n      pending.removeOldest',
    'pending.removeOldest',
  ),
  'jobs-unbounded': bug(
    'dispatch waits',
    'broker-store.ts',
    '!this.#stuck && !this.#files.isFull',
    '!this.#stuck',
  ),
  'removal-waits-for-space': bug(
    'retention deletes',
    'writer/store-writer.ts',
    'this.#released.length > 0 &&',
    'this.#released.length > 0 && !this.failure &&',
  ),
  'failed-sync-forgotten': bug(
    'after a failed sync',
    'writer/store-writer.ts',
    'this.#openCheckpoint().distrustPageCache()',
    'undefined',
  ),
  'deleted-files-stay': bug(
    'a crash after deletions',
    'store-recovery.ts',
    'queues.removeLeftovers(saved)',
    'undefined',
  ),
  'unsynced-checkpoint-passes-deletion': bug(
    'a crash after deletions',
    'dispatch/write-back.ts',
    'this.#dependencies.queues.oldestDeletion <= mark.position',
    'false',
  ),
  'new-topic-meets-old-files': bug(
    'a crash after a recreation',
    'queues/consume-queues.ts',
    'this.#deleted.has(topic)) this.beforeReuse()',
    'false) this.beforeReuse()',
  ),
  'checkpoint-overtakes-sync': bug(
    'a crash after a recreation',
    'writer/store-files.ts',
    'isBarrier: true',
    'isBarrier: false',
  ),
}
