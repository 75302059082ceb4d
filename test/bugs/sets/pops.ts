/** Bugs around the `pops` record. */
import { type Bug, bugSet, type Suits } from '../bug.ts'

const WRITES_POPS: Suits = (seed) => seed.olderReplicas !== 'always'
const ALONE: Suits = (seed) => WRITES_POPS(seed) && seed.nodes === 1

export const POPS: Bug[] = bugSet('pops', { oracle: 'broker', seeds: 40 }, [
  {
    name: 'offset-passes-pops',
    breaks: 'the offset in the log passes messages that only a pops record covers',
    failure: /after the consumer offset, an older leader would lose/,
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/service/consuming/pop/records/pop-queue.ts',
        'this.#firstUncovered()',
        'this.offset',
      ],
    ],
  },
  {
    name: 'ck-passes-pops',
    breaks: 'a ck moves an older leader past messages that only a pops record covers',
    failure: /after a ck, an older leader would lose/,
    suits: (seed) => seed.olderReplicas === 'at times',
    edits: [
      [
        'packages/broker/src/service/consuming/pop/records/checkpoint-log.ts',
        'queue.popsOnlyCount > 0 && !followsReset',
        'false',
      ],
    ],
  },
  {
    name: 'pops-ids-collide',
    breaks: 'a checkpoint in a pops record has the id of the next ck',
    suits: (seed) => seed.olderReplicas === 'at times',
    edits: [
      [
        'packages/broker/src/service/consuming/pop/model/checkpoint.ts',
        'FIRST_POPS_ID + (recordOffset % RECORDS_PER_CYCLE) * POPS_PER_RECORD + index',
        'recordOffset + index',
      ],
    ],
  },
  {
    name: 'pops-for-older-replica',
    breaks: 'a leader writes pops records that a replica has not announced',
    failure: /written for an older replica/,
    suits: (seed) => seed.olderReplicas === 'always',
    edits: [
      [
        'packages/broker/src/service/consuming/pop/records/pops-only.ts',
        'this.#isAnnounced && !this.#isEnded',
        '!this.#isEnded',
      ],
    ],
  },
  {
    name: 'timeline-skips-pops',
    breaks: 'the timeline lacks the pops of a pops record',
    failure: /status of/,
    suits: ALONE,
    edits: [
      [
        'packages/broker/src/service/consuming/timeline/pop-history.ts',
        "read.kind !== 'checkpoint'",
        "read.kind !== 'checkpoint' || read.isInPops",
      ],
    ],
  },
])
