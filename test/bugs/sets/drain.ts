/** Bugs in the drain and the roster, which stall Go's consumers in a planned change. */
import { type Bug, bugSet } from '../bug.ts'

const TRIALS = ['test/sim/drain/drain.test.ts', 'no planned change'] as const
const REMOVAL = ['test/sim/drain/drain.test.ts', 'a removed replica'] as const
const DRAIN_FILE = 'packages/network/src/group/connection-drain.ts'
const GROUPS = 'packages/broker/src/service/consuming/groups'
const ROSTER_TEST = `${GROUPS}/members/roster.test.ts`
const STALL = /waits for more than/
const FORGOTTEN = /is unknown|queues move/

export const DRAIN: Bug[] = bugSet('drain', { oracle: 'test', test: TRIALS, seeds: 4 }, [
  {
    name: 'reset-before-confirmation',
    breaks: 'a reset overtakes the errors of a slow broker thread',
    failure: STALL,
    edits: [[DRAIN_FILE, '#arePollsEnded = false', '#arePollsEnded = true']],
  },
  {
    name: 'drain-not-announced',
    breaks: 'a follower resets idle consumers before the former leader has ended their long polls',
    test: ['packages/network/src/group/group-port.integration.test.ts', 'a follower leaves silent'],
    seeds: 1,
    edits: [['packages/network/src/group/forwarded-connection.ts', ' && !isAnnounced()', '']],
  },
  {
    name: 'removed-replica-splices',
    breaks: 'a replica that learns of its removal late gets connections that nobody drains',
    test: ['packages/network/src/group/group-port.integration.test.ts', 'the leader drains the'],
    seeds: 1,
    edits: [
      [
        'packages/network/src/group/group-port.ts',
        'this.#memberIds?.includes(followerId) !== false',
        'true',
      ],
    ],
  },
  {
    name: 'removed-replica-resets',
    breaks: 'a replica that was removed resets new and held connections',
    test: REMOVAL,
    seeds: 1,
    failure: /the removed replica fails/,
    edits: [['packages/network/src/group/group-states.ts', "removed: 'serve'", "removed: 'reset'"]],
  },
  {
    name: 'go-away-twice',
    breaks: 'the repetition of a send gets GO_AWAY again',
    test: REMOVAL,
    seeds: 1,
    failure: /the removed replica fails/,
    edits: [
      [
        'packages/network/src/group/group-port.ts',
        'setTimeout(drain, ',
        'drain(); setTimeout(drain, ',
      ],
    ],
  },
  {
    name: 'roster-not-repeated',
    breaks: 'a replica that has restarted gets no roster',
    failure: FORGOTTEN,
    edits: [['packages/broker/src/core/core-thread.ts', 'this.#peerConnects += 1', '']],
  },
  {
    name: 'roster-not-listed',
    breaks: 'a new leader gives the queues of silent consumers to the others',
    failure: /queues move/,
    edits: [[`${GROUPS}/members/roster.ts`, 'ms < ROSTER_LISTED_MS ? id : []', '[]']],
  },
  {
    name: 'abandoned-queue-overlooked',
    breaks: 'a Java consumer that dies in a transfer keeps its queues for 40 s',
    failure: /keeps its queues/,
    edits: [[`${GROUPS}/members/roster.ts`, 'entry.silentSinceMs = sinceMs', '']],
  },
  {
    name: 'silence-is-death',
    breaks: 'a transfer moves the queues of a consumer group with an idle Java consumer',
    failure: /queues move/,
    edits: [[`${GROUPS}/members/seen-commits.ts`, 'nowMs >= this.#fromMs', 'false']],
  },
  {
    name: 'reset-is-exit',
    breaks: 'a leader forgets the consumer whose connection it has drained',
    test: [ROSTER_TEST, 'the reset of a drain'],
    seeds: 1,
    edits: [[`${GROUPS}/members/roster.ts`, 'this.#drained.add(connectionId)', '']],
  },
  {
    name: 'roster-rejuvenated',
    breaks: 'a dead consumer keeps its queues for as long as leaders change',
    test: [ROSTER_TEST, 'passing an entry on'],
    seeds: 1,
    edits: [
      [
        `${GROUPS}/members/roster.ts`,
        'Math.ceil(silentMs)',
        'silentMs < ROSTER_LISTED_MS ? 0 : silentMs',
      ],
    ],
  },
])
