/**
 * Bugs whose moments are too rare in the seeds of the simulations, each with the unit test that
 * must find it. Most concern writes that are not on the disk yet.
 */
import { type Bug, bugSet } from '../bug.ts'

const REMEDIES = 'test/sim/remedies/remedies.test.ts'
const TRIMS = 'packages/engine/src/core/damage.integration.test.ts'
const READS = 'packages/store/src/store/cache/reads.test.ts'
const WRITER = 'packages/store/src/store/writer-thread.slow.test.ts'

export const RARE: Bug[] = bugSet('rare', { oracle: 'test' }, [
  {
    name: 'job-before-log',
    breaks: 'derived files are written before their log entries are durable',
    test: [WRITER, 'nothing is written'],
    edits: [
      [
        'packages/store/src/store/writer/store-files.ts',
        'position <= (this.#log?.durable ?? 0)',
        'true',
      ],
    ],
  },
  {
    name: 'read-without-pending-writes',
    breaks: 'a read misses the writes that are still pending',
    test: [WRITER, 'units and keys are read'],
    edits: [['packages/store/src/store/cache/reads-in-flight.ts', 'writes.length === 0', 'true']],
  },
  {
    name: 'read-in-flight-misses-write',
    breaks: 'a page misses a write that happens while it is read',
    test: ['packages/store/src/store/cache/reads.test.ts', 'readers see the current bytes'],
    edits: [['packages/store/src/store/cache/page-cache.ts', 'page.patches ?? []', '[]']],
  },
  {
    name: 'recall-before-index',
    breaks: 'a recall misses a message that is acknowledged but not dispatched',
    test: [
      'packages/broker/src/service/producing/timers/recall.test.ts',
      'a recall finds an acknowledged message',
    ],
    edits: [
      [
        'packages/broker/src/service/producing/timers/timer-recalls.ts',
        'appendedPosition <= dispatchedPosition',
        'this.#store.undispatchedBytes === 0',
      ],
    ],
  },
  {
    name: 'lag-not-compared',
    breaks: 'a slow leader transfers leadership to a replica that is no faster',
    test: ['packages/consensus/src/core/placement.test.ts', 'a slow leader stays until'],
    edits: [
      ['packages/consensus/src/core/placement.ts', 'const LAG_RATIO = 8', 'const LAG_RATIO = 0'],
    ],
  },
  {
    name: 'majority-founds-at-once',
    breaks: 'a majority founds a Raft group without waiting for the other replicas',
    test: ['packages/consensus/src/core/interaction.test.ts', 'trace: founding waits for all'],
    edits: [
      [
        'packages/consensus/src/core/founding.ts',
        'if (!isFounding(state)) return majority',
        'if (state.log.lastTerm === NO_TERM || !isFounding(state)) return majority',
      ],
    ],
  },
  {
    name: 'job-dropped-on-full-disk',
    breaks: 'a full disk drops a write that is not optional',
    test: [WRITER, 'units and keys are read'],
    edits: [['packages/store/src/store/writer/store-writer.ts', 'job.isOptional !== true || ', '']],
  },
  {
    name: 'index-entries-cached-early',
    breaks: 'index entries are cached before they are written',
    test: [WRITER, 'a key is found'],
    edits: [
      [
        'packages/store/src/store/index/index-file.ts',
        'isWritten ? stableBytes : Infinity',
        'Infinity',
      ],
    ],
  },
  {
    name: 'index-slots-stay-cached',
    breaks: 'the cache keeps index slots that the writer has changed',
    test: [WRITER, 'a key is found'],
    edits: [
      [
        'packages/store/src/store/writer/store-files.ts',
        'cache?.forgetOutside(job.path, keptFrom, keptTo)\n      pending.removeOldest',
        'pending.removeOldest',
      ],
    ],
  },
  {
    name: 'index-search-starts-over',
    breaks: 'each write to the key index makes the cache forget the entries that a search has read',
    test: [READS, 'a search of the key index'],
    edits: [
      [
        'packages/store/src/store/writer/store-files.ts',
        'keyIndexEntryAt(job.first, job.shape.slots)',
        'keptFrom',
      ],
    ],
  },
  {
    name: 'setbacks-uncounted',
    breaks: 'a reader that keeps losing its pages never ends',
    test: [READS, 'a search whose pages are forgotten'],
    edits: [['packages/store/src/store/cache/reads.ts', 'isSetBack || ', '']],
  },
  {
    name: 'hold-ages-by-wall-clock',
    breaks: "a step of the wall clock prolongs or ends a push consumer's lease",
    test: ['packages/broker/src/sockets/grpc/adoption.slow.test.ts', 'a lease that moves after'],
    edits: [
      [
        'packages/broker/src/service/grpc/leases.ts',
        'clock.monotonicMs() - sinceMs',
        'Math.max(0, clock.wallMs() - receipt.popTimeMs)',
      ],
    ],
  },
  {
    name: 'lost-tail-unsuspected',
    breaks: 'a consumer skips new messages after a volume has lost its tail without a reboot',
    test: [
      'packages/broker/src/service/consuming/groups/offsets/stale-offsets.test.ts',
      'after an unclean',
    ],
    edits: [
      ['packages/broker/src/service/consuming/groups/offsets/unclean-stop.ts', '!maySeek', 'false'],
    ],
  },
  {
    name: 'jobs-unbounded',
    breaks: 'dispatch continues while the writer is full',
    test: [WRITER, 'dispatch waits'],
    edits: [
      [
        'packages/store/src/store/broker-store.ts',
        '!this.#stuck && !this.#files.isFull',
        '!this.#stuck',
      ],
    ],
  },
  {
    name: 'removal-waits-for-space',
    breaks: 'a full disk stops the deletions that would free it',
    test: [WRITER, 'retention deletes'],
    edits: [
      [
        'packages/store/src/store/writer/store-writer.ts',
        'this.#released.length > 0 &&',
        'this.#released.length > 0 && !this.failure &&',
      ],
    ],
  },
  {
    name: 'failed-sync-forgotten',
    breaks: 'a restart trusts the page cache after a failed sync',
    test: [WRITER, 'after a failed sync'],
    edits: [
      [
        'packages/store/src/store/writer/store-writer.ts',
        'this.#openCheckpoint().distrustPageCache()',
        'undefined',
      ],
    ],
  },
  {
    name: 'deleted-files-stay',
    breaks: 'the files of deleted queues stay after a crash',
    test: [WRITER, 'a crash after deletions'],
    edits: [
      ['packages/store/src/store/store-recovery.ts', 'queues.removeLeftovers(saved)', 'undefined'],
    ],
  },
  {
    name: 'unsynced-checkpoint-passes-deletion',
    breaks: 'a checkpoint passes a deletion that is not synced',
    test: [WRITER, 'a crash after deletions'],
    edits: [
      [
        'packages/store/src/store/dispatch/write-back.ts',
        'this.#dependencies.queues.oldestDeletion <= mark.position',
        'false',
      ],
    ],
  },
  {
    name: 'new-topic-meets-old-files',
    breaks: 'after a crash, a recreated topic has the files of the deleted one',
    test: [WRITER, 'a crash after a recreation'],
    edits: [
      [
        'packages/store/src/store/queues/consume-queues.ts',
        'this.#deleted.has(topic)) this.beforeReuse()',
        'false) this.beforeReuse()',
      ],
    ],
  },
  {
    name: 'checkpoint-overtakes-sync',
    breaks: 'later jobs overtake the sync of a checkpoint',
    test: [WRITER, 'a crash after a recreation'],
    edits: [
      ['packages/store/src/store/writer/store-files.ts', 'isBarrier: true', 'isBarrier: false'],
    ],
  },
  {
    name: 'queues-ahead-of-log',
    breaks: 'a replica truncates entries that it has dispatched, and keeps their queues',
    test: [
      REMEDIES,
      'memberDown: after a power loss of all hosts, the former leader has lost commits in its queues, and the others 12',
    ],
    failure: /keeps the queues of entries|log position \d+: found/,
    edits: [
      ['packages/consensus/src/core/follower.ts', 'position < state.derivedPosition', 'false'],
    ],
  },
  {
    name: 'lost-commit-acknowledged',
    breaks: 'a follower acknowledges committed entries in whose place the leader has others',
    test: ['packages/consensus/src/core/raft.test.ts', "an earlier term's commit"],
    edits: [
      ['packages/consensus/src/core/follower.ts', 'endsBeforeOlderCommit(state, message)', 'false'],
    ],
  },
  {
    name: 'trim-awaits-leader',
    breaks: 'a restarted replica deletes no segment until a leader commits more',
    test: [TRIMS, 'a restarted replica trims below'],
    edits: [
      ['packages/engine/src/core/ledger-core.ts', 'position <= this.#recoveredCommit', 'false'],
    ],
  },
  {
    name: 'trim-awaits-new-entry',
    breaks: 'a restarted follower of an idle leader keeps its expired segments',
    test: [TRIMS, 'a restarted follower trims beyond'],
    edits: [['packages/consensus/src/replica.ts', 'end.endPosition > this.#committed', 'false']],
  },
])
