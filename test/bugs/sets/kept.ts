/** Bugs in the rule that retention keeps unconsumed messages (docs/design/retention.md). */
import { type Bug, bugSet, type Suits } from '../bug.ts'

const RETENTION = 'packages/broker/src/service/storage/retention'
const BACKLOG = 'packages/broker/src/service/consuming/backlog'
const SERVICE = 'packages/broker/src/service'
const LETTERS = `${SERVICE}/consuming/admin/dead-letter-moves.slow.test.ts`
const TRANSACTIONS = `${SERVICE}/producing/transactions`
const MOVES = `${TRANSACTIONS}/transaction-moves.slow.test.ts`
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
  {
    name: 'pending-letters-expire',
    breaks: 'dead letters and abandoned transactions neither keep the log nor move',
    oracle: 'broker',
    from: 15_000,
    seeds: 6,
    suits: DELETES_OFTEN,
    failure: /is lost|late commits deliver/,
    edits: [
      [
        `${SERVICE}/producing/pending/pending-mover.ts`,
        '!keepsUnconsumed(this.#context.settings)',
        'true',
      ],
    ],
  },
  {
    name: 'moved-half-not-found',
    breaks: 'a commit that names the first position of a moved half message has no effect',
    test: [MOVES, 'a producer ends its transaction by the first position'],
    edits: [
      [
        `${TRANSACTIONS}/half-message.ts`,
        'isMoved(copy) && firstOffsetOf(copy) === firstOffset',
        'false',
      ],
    ],
  },
  {
    name: 'half-and-its-copy-commit',
    breaks: 'after a failover during a move, a half message and its copy are both committed',
    test: [MOVES, 'a move that a failover cuts after 1 entries'],
    edits: [
      [`${TRANSACTIONS}/current-half.ts`, 'named.queueOffset >= ownFrom && !table', '!table'],
      [
        `${TRANSACTIONS}/half-message.ts`,
        'isCopy(half) && message.bornTimestampMs === bornTimestampMs',
        'false',
      ],
    ],
  },
  {
    name: 'interrupted-move-not-completed',
    breaks: 'after a failover, a dead letter is pending together with its copy',
    test: [LETTERS, 'after a move that a failover cuts after 2 entries'],
    edits: [[`${SERVICE}/consuming/admin/dead-letter-places.ts`, 'replaced.length > 0', 'false']],
  },
  {
    name: 'discard-overtakes-move',
    breaks: 'a dead letter that is discarded during its move comes back',
    test: [LETTERS, 'DISCARD_DEAD_LETTERS during a move'],
    edits: [[`${SERVICE}/common/context/exclusively.ts`, 'others === undefined', 'true']],
  },
  {
    name: 'moved-letter-consumed-again',
    breaks: 'a consumer of a dead-letter topic gets each moved copy',
    test: [LETTERS, 'a consumer of the dead-letter topic gets each once'],
    edits: [[`${SERVICE}/consuming/admin/dead-letter-moves.ts`, 'names.size === 0', 'true']],
  },
  {
    name: 'unsent-checks-count',
    breaks: 'the transactions of a producer that is down are abandoned',
    test: [`${TRANSACTIONS}/check-back.test.ts`, 'check-backs that find no producer'],
    edits: [[`${TRANSACTIONS}/check-back.ts`, 'if (isSent) this', 'if (true) this']],
  },
])
