/** The traps of canary lanes and of broadcasting that lose, repeat or misroute a message. */
import { type Bug, bugSet } from '../bug.ts'

const SERVICE = 'packages/broker/src/service'
const CONSUMING = `${SERVICE}/consuming`
const KEEPER = `${CONSUMING}/derived/lane-keeper.ts`
const READERS = `${CONSUMING}/derived/readers.ts`
const STARTS = `${CONSUMING}/groups/offsets/initial-offsets.ts`
const LANE_TESTS = `${CONSUMING}/derived/lanes.test.ts`
const READER_TESTS = `${SERVICE}/grpc/readers.test.ts`

export const DERIVED: Bug[] = bugSet(
  'derived',
  { oracle: 'model', from: 450_000_000, seeds: 100 },
  [
    {
      name: 'owner-by-present-state',
      breaks: 'a message belongs to the lane that is open when it is read, not when it was stored',
      edits: [
        [
          'packages/store/src/state/derived-groups.ts',
          'span.fromPosition < position && position < span.toPosition',
          'isOpenSpan(span)',
        ],
      ],
    },
    {
      name: 'program-beyond-its-stretch',
      breaks: 'the compiled filter also decides about messages beyond the next opening or closing',
      edits: [
        [`${CONSUMING}/scan/pull-filter.ts`, 'if (applies && units === 1)', 'if (units === 1)'],
      ],
    },
    {
      name: 'span-forgotten-before-baseline',
      breaks: 'a baseline that lags gets the messages that its lane has consumed',
      edits: [[KEEPER, '!isRead || this.#hasPassed(baseline, topic, own)', 'true']],
    },
    {
      name: 'span-forgotten-before-lane',
      breaks: 'the backlog of a lane loses its owner before it is handed back',
      edits: [[KEEPER, 'this.#hasPassed(group, topic, own) && ', '']],
    },
    {
      name: 'backlog-skipped',
      breaks: 'a closed lane follows the end of its queues while it has a backlog',
      edits: [[KEEPER, 'this.#nextOffset(queue) >= end || ', 'true || ']],
    },
    {
      name: 'pull-retries-stay',
      breaks: 'the messages that a canary has sent back are not handed back',
      edits: [
        [KEEPER, 'this.#handBackRetries(group, baseline, retryTopicOf(group), undefined)', ''],
      ],
    },
    {
      name: 'pop-retries-stay',
      breaks: 'the messages that a canary has popped are not handed back',
      edits: [[KEEPER, 'this.#handBackRetries(group, baseline, name, topic)', '']],
    },
    {
      name: 'hand-back-to-nobody',
      breaks: 'a backlog is dropped while the baseline has no consumer',
      edits: [
        [
          `${CONSUMING}/derived/hand-back.ts`,
          "!isOnlyOfLane) return 'wait'",
          "!isOnlyOfLane) return 'skip'",
        ],
      ],
    },
    {
      name: 'lane-opens-without-offsets',
      breaks: 'the first consumer of a lane starts at the end, behind messages that the lane owns',
      edits: [
        [KEEPER, 'queueId < queueCount; queueId++', 'queueId < 0; queueId++'],
        [
          STARTS,
          'return ownsNothing ? queues.maxOffset(topic, queueId) : queues.minOffset(topic, queueId)',
          'return queues.maxOffset(topic, queueId)',
        ],
      ],
    },
    {
      name: 'lane-deleted-with-backlog',
      breaks: 'the deletion of a lane drops what it has not handed back',
      edits: [[`${CONSUMING}/derived/group-changes.ts`, 'if (problem) throw', 'if (false) throw']],
    },
    {
      name: 'new-leader-closes',
      breaks: 'a new leader closes a lane before its consumers have reconnected',
      failure: /G gets m\d+ of G--|does not get its messages/,
      edits: [[KEEPER, '!lane.consumeEnable || !this.#mayReturn(group, nowMs)', 'true']],
    },
    {
      name: 'lane-has-own-permissions',
      breaks: 'a permission for the name of a lane diverts the messages of its baseline',
      edits: [
        [
          `${SERVICE}/common/context/authorize.ts`,
          'name === undefined ? need : { ...need, name }',
          'need',
        ],
      ],
    },
    {
      name: 'follower-without-spans',
      breaks: 'a follower that waits for a snapshot divides the messages by outdated spans',
      oracle: 'test',
      test: [LANE_TESTS, 'a follower divides'],
      edits: [
        [
          `${CONSUMING}/pull/pull.ts`,
          'context.store.lacksState && mayLackSpans(checked, context)',
          'false',
        ],
      ],
    },
    {
      name: 'readers-share-a-name',
      breaks: 'the clients of a broadcasting consumer group divide its messages',
      edits: [
        [`${SERVICE}/grpc/readers.ts`, 'readerOf(group, call.clientKey)', "readerOf(group, '')"],
      ],
    },
    {
      name: 'reader-replays',
      breaks: 'a new reader gets the messages from before its start',
      edits: [[READERS, 'isFromFirst ? 0 : store.queues.maxOffset(topic, id)', '0']],
    },
    {
      name: 'reader-skips-new-queue',
      breaks: 'a reader starts at the end of a queue that was added while it ran',
      edits: [
        [
          STARTS,
          'if (isReaderName(group)) return queues.minOffset(topic, queueId)',
          'if (isReaderName(group)) return queues.maxOffset(topic, queueId)',
        ],
      ],
    },
    {
      name: 'reader-skips-new-broker-group',
      breaks: 'a reader starts at the end on a broker group that was added while it ran',
      edits: [
        [
          `${CONSUMING}/admin/admin-clients.ts`,
          'withBroadcasting ? [] : state.derived.readerPairs',
          '[]',
        ],
      ],
    },
    {
      name: 'new-leader-ends-readers',
      breaks: 'a new leader takes the readers that have not called it yet for expired',
      edits: [
        [READERS, 'const calledMs = this.#context.clock.monotonicMs()', 'const calledMs = -1e9'],
      ],
    },
    {
      name: 'reader-start-not-committed',
      breaks: 'a failover loses the offsets of a new reader, which then starts at a later end',
      oracle: 'test',
      test: [READER_TESTS, 'the first response waits'],
      edits: [[READERS, 'offsets.sync(onReady, nowMs)', 'onReady(undefined)']],
    },
    {
      name: 'readers-share-a-slot',
      breaks: 'an acknowledgement counts for another client on the same connection',
      oracle: 'test',
      test: ['packages/broker/src/sockets/grpc/call-preparer.test.ts', 'clients on one connection'],
      edits: [
        [
          'packages/broker/src/sockets/grpc/call-preparer.ts',
          "isOrdered ? client.identity : ''",
          "''",
        ],
      ],
    },
    {
      name: 'poll-outlives-reader',
      breaks: 'the long poll of a reader that has ended gets the whole topic',
      oracle: 'test',
      test: [READER_TESTS, 'a long poll that outlives'],
      edits: [
        [`${CONSUMING}/pop/delivery/topic-source.ts`, 'isReaderName(pop.group) && ', 'false && '],
      ],
    },
  ],
)
