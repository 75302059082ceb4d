/** Messages that a consumer group skips before its first start, or while its filters differ. */
import { type Bug, bugSet } from '../bug.ts'

const CONSUMING = 'packages/broker/src/service/consuming'
const CONTEST = `${CONSUMING}/scan/contest.ts`
const PULL = `${CONSUMING}/pull/pull.ts`
const CREATIONS = `${CONSUMING}/groups/offsets/creation-offsets`

function byTest(name: string): Partial<Bug> {
  const test = [`${CONSUMING}/scan/contest.test.ts`, name] as const
  return { oracle: 'test', test, from: 1, seeds: 1, failure: /AssertionError/ }
}

export const DEPLOYMENTS: Bug[] = bugSet(
  'deployments',
  { oracle: 'model', from: 480_000_000, seeds: 100, failure: /never arrive|overtakes/ },
  [
    {
      name: 'scan-passes-others',
      breaks: 'a consumer passes the messages that only another one wants',
      edits: [[CONTEST, 'takesAll(own) || !hasRivals(context, group, own)', 'true']],
    },
    {
      name: 'pull-with-newest-filter',
      breaks: 'a consumer gets the tags of another, and drops them',
      failure: /never arrive|despite its filter/,
      edits: [[`${CONSUMING}/pull/pull-request.ts`, 'own ?? newest', 'newest']],
    },
    {
      name: 'new-leader-knows-all',
      breaks: 'after a failover, the first consumer passes the messages of the others',
      failure: /never arrive|overtakes|despite its filter/,
      edits: [
        [
          `${CONSUMING}/groups/offsets/filter-marks.ts`,
          'mark !== Mark.NONE && mark !== markOf(own)',
          'false',
        ],
      ],
    },
    {
      name: 'pop-retry-for-anybody',
      breaks: 'a POP retry reaches a consumer without its tag',
      failure: /despite its filter/,
      edits: [[`${CONSUMING}/pop/delivery/pop-scan.ts`, 'forRetries(contest)', 'undefined']],
    },
    {
      name: 'pull-retry-for-anybody',
      breaks: 'a pull retry reaches a consumer without its tag',
      ...byTest('a pull retry waits'),
      edits: [[CONTEST, 'contests.size === 0', 'true']],
    },
    {
      name: 'key-order-finishes-others',
      breaks: 'in key order, a consumer finishes a message that only another one wants',
      ...byTest('in key order, a message that has timed out'),
      edits: [
        [
          `${CONSUMING}/pop/order/head-reader.ts`,
          'contest?.claimantOf(buffer, sizeBytes)',
          'undefined',
        ],
      ],
    },
    {
      name: 'keys-pass-added-tag',
      breaks: 'under faults, the old version of a consumer passes the messages of an added tag',
      ...{ oracle: 'broker', from: 400_050_000, failure: /Added/ },
      suits: ({ keys }) => keys?.addsTag === true,
      edits: [[CONTEST, '!hasRivals(context, group, own)', 'true']],
    },
    {
      name: 'filter-lingers-for-ever',
      breaks: 'a queue waits for ever for a consumer that has gone',
      edits: [[`${CONSUMING}/groups/members/live-filters.ts`, 'untilMs > nowMs', 'true']],
    },
    {
      name: 'waiting-pull-spins',
      breaks: 'the long poll of a queue that waits ends at once',
      failure: /end at once/,
      edits: [[PULL, 'nowMs < untilMs &&', 'false &&']],
    },
    {
      name: 'created-group-starts-at-end',
      breaks: 'a created consumer group skips the messages before its first start',
      edits: [[`${CREATIONS}.ts`, 'findOldestReadable(queue, position)', 'queue.maxOffset']],
    },
    {
      name: 'change-drops-creation',
      breaks: 'a change of a consumer group forgets where it starts',
      edits: [
        ['packages/store/src/state/replicated-state.ts', '...(creation && { creation }),', ''],
      ],
    },
  ],
)
