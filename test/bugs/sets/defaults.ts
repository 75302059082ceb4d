/** Losses under default settings, and logs that never shrink. */
import { type Bug, bugSet } from '../bug.ts'

const SERVICE = 'packages/broker/src/service'
const RETENTION = `${SERVICE}/storage/retention/retention.ts`
const LETTER_MOVES = `${SERVICE}/consuming/admin/dead-letter-moves.ts`
const KEEPS = 'keepsUnconsumed(settings) && !isOverruled'

export const DEFAULTS: Bug[] = bugSet(
  'defaults',
  { oracle: 'model', from: 495_000_000, seeds: 200, failure: /never arrive/ },
  [
    {
      name: 'age-deletes-unconsumed',
      breaks: 'an expired segment is deleted with its unconsumed messages',
      edits: [[RETENTION, KEEPS, 'false']],
    },
    {
      name: 'full-disk-deletes-unconsumed',
      breaks: 'a filling disk deletes unconsumed messages',
      edits: [
        [RETENTION, 'isUrgent && settings.cleanFileForciblyEnable', 'isUrgent'],
        [RETENTION, KEEPS, '!this.#isPressed'],
      ],
    },
    {
      name: 'follower-deletes-unconsumed',
      breaks: 'a follower with a filling disk deletes unconsumed messages, and then leads',
      edits: [[RETENTION, '!isKeptPositionMaintained(store.state)', 'true']],
    },
    {
      name: 'dead-letters-expire',
      breaks: 'retention neither keeps nor moves a pending dead letter',
      failure: /dead letters .* are gone/,
      edits: [[LETTER_MOVES, 'isDlqTopic(topic)', 'false']],
    },
    {
      name: 'dead-letters-keep-the-log',
      breaks: 'a pending dead letter is never moved, so the log does not shrink',
      failure: /the log keeps/,
      edits: [
        [
          LETTER_MOVES,
          'if (isOver()) return false\n    yield* applied',
          'if (true) return false\n    yield* applied',
        ],
      ],
    },
    {
      name: 'unsent-checks-count',
      breaks: 'a transaction is abandoned while its producer is away',
      edits: [[`${SERVICE}/producing/transactions/check-back.ts`, 'if (isSent)', 'if (true)']],
    },
    {
      name: 'tag-is-skipped',
      breaks: 'a consumer passes the messages that only another one wants',
      edits: [[`${SERVICE}/consuming/scan/contest.ts`, '!hasRivals(context, group, own)', 'true']],
    },
    {
      name: 'start-is-skipped',
      breaks: 'a created consumer group skips the messages before its first start',
      edits: [
        [
          `${SERVICE}/consuming/groups/offsets/creation-offsets.ts`,
          'findOldestReadable(queue, position)',
          'queue.maxOffset',
        ],
      ],
    },
    {
      name: 'first-pull-stores-nothing',
      breaks: 'a consumer that stops before its first commit skips all until its next start',
      edits: [[`${SERVICE}/consuming/pull/first-offset.ts`, '!role.serving', 'true']],
    },
  ],
)
