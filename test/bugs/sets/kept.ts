/** Bugs in the rule that retention keeps unconsumed messages (docs/design/retention.md). */
import { type Bug, bugSet, type Suits } from '../bug.ts'

const RETENTION = 'packages/broker/src/service/storage/retention'
const BACKLOG = 'packages/broker/src/service/consuming/backlog'
const HOLDS = `${RETENTION}/hold-search.slow.test.ts`

const KEEPS: Suits = ({ broker, faults }) =>
  broker.cleanFileForciblyEnable === false && !broker.deleteUnconsumedEnable && faults.retention > 0
const DELETES_OFTEN: Suits = (scenario) => {
  const { broker, faults, faultMs } = scenario
  const total = Object.values(faults).reduce((sum, weight) => sum + weight, 0)
  const isOften = faults.retention > total / 3 && faultMs <= 600
  return KEEPS(scenario) && isOften && broker.mappedFileSizeCommitLog === 16_384
}

export const KEPT: Bug[] = bugSet('kept', { oracle: 'test' }, [
  {
    name: 'age-deletes-unconsumed',
    breaks: 'expired segments are deleted beyond the kept position',
    oracle: 'broker',
    from: 15_000,
    seeds: 12,
    suits: DELETES_OFTEN,
    failure: /is deleted unconsumed|misses|never returns|is never popped/,
    edits: [
      [
        `${RETENTION}/retention.ts`,
        'this.#found?.keptPosition ?? keptPositionIn(this.#dependencies.store.state)',
        'Infinity',
      ],
    ],
  },
  {
    name: 'position-not-replicated',
    breaks: 'followers never learn what they may delete',
    oracle: 'broker',
    from: 15_000,
    seeds: 3,
    suits: (scenario) => DELETES_OFTEN(scenario) && scenario.members > 1,
    failure: /keeps \d+ expired segments|writes although it is idle/,
    edits: [
      [
        `${RETENTION}/hold-search.ts`,
        'keptPositionRecord(store.dispatchedPosition, position)',
        'keptPositionRecord(store.dispatchedPosition)',
      ],
    ],
  },
  {
    name: 'follower-ignores-position',
    breaks: 'a follower with a filling disk deletes unconsumed messages',
    test: [HOLDS, 'a follower deletes up to the position of the leader'],
    edits: [
      [`${RETENTION}/snapshot-writer.ts`, '!keepsUnconsumed(settings)', 'true'],
      [
        `${RETENTION}/hold-search.ts`,
        'keptPositionRecord(store.dispatchedPosition, position)',
        'keptPositionRecord(0, position)',
      ],
    ],
  },
  {
    name: 'open-pop-not-kept',
    breaks: 'only consumer offsets keep the log',
    test: [HOLDS, 'an unacknowledged pop keeps its message'],
    edits: [
      [
        `${BACKLOG}/unconsumed.ts`,
        'Math.max(oldestOffset, minOffset)',
        'Math.max(next, minOffset)',
      ],
    ],
  },
  {
    name: 'dead-group-keeps-log',
    breaks: 'an offset that expired long ago fills the disk',
    test: [HOLDS, 'an offset that has expired keeps nothing'],
    edits: [[`${BACKLOG}/kept.ts`, 'offsets.missed.newlyExpired(queue, group) === 0', 'true']],
  },
  {
    name: 'unconsumed-pack-expires',
    breaks: 'the bucket gives up messages that a consumer group has yet to consume',
    test: [
      'packages/broker/src/service/storage/tier/history-keeper.test.ts',
      'a pack does not expire while a consumer group',
    ],
    edits: [
      ['packages/broker/src/service/storage/tier/kept-packs.ts', 'keptOffset < end', 'false'],
    ],
  },
])
