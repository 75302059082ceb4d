/** Bugs around the `pops` record. */
import { type Bug, bugSet, type Suits } from '../bug.ts'

const ALONE: Suits = (seed) => seed.nodes === 1

export const POPS: Bug[] = bugSet('pops', { oracle: 'broker', seeds: 40 }, [
  {
    name: 'offset-passes-pops',
    breaks: 'the offset in the log passes messages that only a pops record covers',
    failure: /after the consumer offset, Apache's broker would lose/,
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
    name: 'pops-ids-collide',
    breaks: 'a checkpoint in a pops record has the id of the next ck',
    edits: [
      [
        'packages/broker/src/service/consuming/pop/model/checkpoint.ts',
        'FIRST_POPS_ID + (recordOffset % RECORDS_PER_CYCLE) * POPS_PER_RECORD + index',
        'recordOffset + index',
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
