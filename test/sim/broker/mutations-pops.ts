/** Deliberate bugs around the `pops` record. */

import { type BrokerMutation, bugsFrom, type Suits } from './mutation-types.ts'

const WRITES_POPS: Suits = (seed) => seed.olderReplicas !== 'always'
const ALONE: Suits = (seed) => WRITES_POPS(seed) && seed.nodes === 1

const bug = bugsFrom(1, 40)
/** These start at a seed that finds them, because few do. */
const rareBug = (from: number) => bugsFrom(from, 40)

export const POPS_MUTATIONS: readonly BrokerMutation[] = [
  bug(
    'offset-passes-pops',
    'the offset in the log passes messages that only a pops record covers',
    /after the consumer offset, an older leader would lose/,
    ALONE,
    ['service/consuming/pop/pop-queue.ts', 'this.#firstUncovered()', 'this.offset'],
  ),
  rareBug(140)(
    'ck-passes-pops',
    'a ck moves an older leader past messages that only a pops record covers',
    /after a ck, an older leader would lose/,
    (seed) => seed.olderReplicas === 'at times',
    [
      'service/consuming/pop/checkpoint-log.ts',
      'queue.popsOnlyCount > 0 && !followsReset',
      'false',
    ],
  ),
  rareBug(66)(
    'pops-ids-collide',
    'a checkpoint in a pops record has the id of the next ck',
    /./,
    (seed) => seed.olderReplicas === 'at times',
    [
      'service/consuming/pop/checkpoint.ts',
      'FIRST_POPS_ID + (recordOffset % RECORDS_PER_CYCLE) * POPS_PER_RECORD + index',
      'recordOffset + index',
    ],
  ),
  bug(
    'pops-for-older-replica',
    'a leader writes pops records that a replica has not announced',
    /written for an older replica/,
    (seed) => seed.olderReplicas === 'always',
    ['service/consuming/pop/pops-only.ts', 'this.#isAnnounced && !this.#isEnded', '!this.#isEnded'],
  ),
  bug('timeline-skips-pops', 'the timeline lacks the pops of a pops record', /status of/, ALONE, [
    'service/consuming/timeline/pop-history.ts',
    "read.kind !== 'checkpoint'",
    "read.kind !== 'checkpoint' || read.isInPops",
  ]),
]
