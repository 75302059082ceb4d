/** Bugs in the continuous backup and the restore. */
import { type Bug, bugSet, type Suits } from '../bug.ts'

const BACKED_UP: Suits = ({ backup, nodes }) => backup?.hasOutage === false && nodes === 3
const ALONE_BACKED_UP: Suits = ({ backup, nodes }) => backup?.hasOutage === false && nodes === 1
const REWINDS: Suits = (seed) => ALONE_BACKED_UP(seed) && seed.backup?.rewindHours === 24
const NO_REWIND: Suits = (seed) => ALONE_BACKED_UP(seed) && seed.backup?.rewindHours === 0
const OUTAGE: Suits = ({ backup, nodes }) => backup?.hasOutage === true && nodes === 1
const GAPS: Suits = (seed) =>
  OUTAGE(seed) && seed.faults.retention > 150 && seed.broker.mappedFileSizeCommitLog === 16_384

export const BACKUP: Bug[] = bugSet('backup', { oracle: 'broker', from: 50_000, seeds: 40 }, [
  {
    name: 'backup-of-uncommitted',
    breaks: 'the bucket gets entries that a failover may replace',
    suits: BACKED_UP,
    edits: [
      [
        'packages/tier/src/backup/backup-writer.ts',
        'Math.min(committed, this.#dependencies.log.durablePosition())',
        'this.#dependencies.log.durablePosition()',
      ],
    ],
  },
  {
    name: 'backup-not-awaited',
    breaks: 'an upload that fails leaves a gap in a backup that is reported as current',
    suits: ALONE_BACKED_UP,
    edits: [
      [
        'packages/tier/src/backup/backup-writer.ts',
        'this.#put(logKey(object), bytes, object.crc)',
        'void this.#put(logKey(object), bytes, object.crc).catch(() => {})',
      ],
    ],
  },
  {
    name: 'upload-not-confirmed',
    breaks: "a proxy's page with the status 200 counts as an upload",
    suits: ALONE_BACKED_UP,
    edits: [
      [
        'packages/tier/src/objects/retries.ts',
        'await store.put(key, bytes, crc)',
        '(await store.put(key, bytes, crc)) || true',
      ],
    ],
  },
  {
    name: 'backup-gap-ignored',
    breaks: 'objects on both sides of a gap count as one log',
    suits: GAPS,
    edits: [['packages/tier/src/backup/catalog.ts', 'run.to < object.from', 'false']],
  },
  {
    name: 'backup-age-too-young',
    breaks: 'the age of the backup stays low during an outage',
    suits: OUTAGE,
    edits: [['packages/tier/src/backup/commit-times.ts', 'committedPosition <= to', 'true']],
  },
  {
    name: 'backup-deletes-needed',
    breaks: 'garbage collection deletes the object in which a start lies',
    suits: NO_REWIND,
    edits: [
      [
        'packages/tier/src/backup/catalog.ts',
        'to <= kept.position',
        'kept.position > 0 && to <= kept.position + 8_192',
      ],
    ],
  },
  {
    name: 'backup-deletes-unmerged',
    breaks: 'an object is deleted although the merged one has only a part of it, or nothing',
    suits: ALONE_BACKED_UP,
    edits: [
      ['packages/tier/src/backup/merge.ts', 'object.to > outer.to', 'object.from > outer.to'],
    ],
  },
  {
    name: 'backup-forgets-rewind',
    breaks: 'a restore to a time before the last deletion of a segment is impossible',
    suits: REWINDS,
    edits: [
      [
        'packages/tier/src/backup/backup-writer.ts',
        'this.#progress.wallMs - rewindMs',
        'this.#progress.wallMs',
      ],
    ],
  },
  {
    name: 'backup-orphans',
    breaks: 'superseded starts stay in the bucket forever',
    failure: /is orphaned/,
    suits: NO_REWIND,
    edits: [['packages/tier/src/backup/catalog.ts', 'isBelow(start, kept)', 'false']],
  },
  {
    name: 'backup-shared-directory',
    breaks: 'a restored broker group writes into the backup of its original',
    suits: ALONE_BACKED_UP,
    edits: [['packages/tier/src/backup/backup-writer.ts', 'first.groupId', "'0'.repeat(16)"]],
  },
  {
    name: 'restore-ends-at-failure',
    breaks: 'a restore takes an object that it cannot read for the end of the log',
    suits: (seed) => ALONE_BACKED_UP(seed) && seed.backup?.faultRate === 0.5,
    edits: [
      [
        'packages/tier/src/backup/backup-reader.ts',
        'yield [object, await (reads.shift() as Promise<Buffer>)]',
        '(await reads[0].then(() => true, () => false)) ? yield [object, await reads.shift()] : (objects.length = 0)',
      ],
    ],
  },
  {
    name: 'restore-passes-until',
    breaks: 'a restore repeats the accident before which it should stop',
    suits: ALONE_BACKED_UP,
    edits: [['packages/tier/src/backup/restore-plan.ts', 'storedMs <= untilMs', 'true']],
  },
  {
    name: 'restore-ends-early',
    breaks: 'a restore to a time that the backup does not reach succeeds',
    failure: /ends before its time/,
    suits: ALONE_BACKED_UP,
    edits: [['packages/tier/src/backup/restore-plan.ts', '!isReached', 'false']],
  },
])
