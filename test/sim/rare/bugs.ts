/**
 * Deliberate bugs whose moments are too rare in the seeds of the simulations, each with the unit
 * test that must find it. Most concern writes that are not on the disk yet.
 */
import type { SourceEdit } from '../../support/planted-bugs.ts'

interface Bug extends SourceEdit {
  /** The beginning of the test's name. */
  readonly test: string
  readonly testFile: string
}

const STORE = 'packages/store/src/store'
const RAFT = 'packages/consensus/src/core'
const TIMERS = 'packages/broker/src/service/producing/timers'

function bug(test: string, file: string, find: string, replace: string): Bug {
  const testFile = `${STORE}/writer-thread.slow.test.ts`
  return { test, testFile, file: `${STORE}/${file}`, find, replace }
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
  'read-in-flight-misses-write': {
    ...bug('readers see the current bytes', 'cache/page-cache.ts', 'page.patches ?? []', '[]'),
    testFile: `${STORE}/cache/reads.test.ts`,
  },
  'recall-before-index': {
    test: 'a recall finds an acknowledged message',
    testFile: `${TIMERS}/recall.test.ts`,
    file: `${TIMERS}/timer-recalls.ts`,
    find: 'appendedPosition <= dispatchedPosition',
    replace: 'this.#store.undispatchedBytes === 0',
  },
  'lag-not-compared': {
    test: 'a slow leader stays until',
    testFile: `${RAFT}/placement.test.ts`,
    file: `${RAFT}/placement.ts`,
    find: 'const LAG_RATIO = 8',
    replace: 'const LAG_RATIO = 0',
  },
  'majority-founds-at-once': {
    test: 'trace: founding waits for all',
    testFile: `${RAFT}/interaction.test.ts`,
    file: `${RAFT}/founding.ts`,
    find: 'if (!isFounding(state)) return majority',
    replace: 'if (state.log.lastTerm === NO_TERM || !isFounding(state)) return majority',
  },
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
