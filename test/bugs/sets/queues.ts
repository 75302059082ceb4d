/** The traps of SQS queues that lose or repeat a message, or misreport it. */
import { type Bug, bugSet } from '../bug.ts'

const SERVICE = 'packages/broker/src/service'
const POP = `${SERVICE}/consuming/pop`
const DUE = `${POP}/delivery/due-messages.ts`
const DEDUPLICATION = `${SERVICE}/producing/send/send-deduplicated.ts`
const TESTS = `${SERVICE}/grpc/sqs-queues.test.ts`

export const QUEUES: Bug[] = bugSet('queues', { oracle: 'model', from: 490_000_000, seeds: 100 }, [
  {
    name: 'redelivered-at-deadline',
    breaks: 'a late delete has no effect, so a long job repeats for ever',
    edits: [[`${POP}/redelivery/redelivery.ts`, 'if (!this.due.keep(checkpoint)) ', '']],
  },
  {
    name: 'claims-all',
    breaks: 'a receive ends the handles of messages that it does not take',
    failure: /last handle/,
    edits: [[DUE, '++count <= maxMessages', '++count > 0']],
  },
  {
    name: 'due-always-first',
    breaks: 'a job that always fails stops its queue',
    failure: /receives starve/,
    edits: [[DUE, 'this.#yielding.has(config)', 'false']],
  },
  {
    name: 'unclaimed-are-gone',
    breaks: 'the messages that a receive leaves in their checkpoint count as deleted',
    edits: [
      [`${POP}/redelivery/redelivery.ts`, 'checkpoint.openMask & mask\n', 'checkpoint.openMask\n'],
    ],
  },
  {
    name: 'due-is-in-flight',
    breaks: 'a message whose timeout has passed counts as in flight',
    failure: /counts \d+ (ready|inflight)/,
    edits: [[`${SERVICE}/consuming/backlog/consumer-lag.ts`, 'if (isOfQueue && ', 'if (false && ']],
  },
  {
    name: 'notification-misses-due',
    breaks: 'a receive that waits at several broker groups never learns of a timeout',
    failure: /notification misses/,
    edits: [[`${POP}/delivery/peek.ts`, 'this.#due.has(wanted) || ', '']],
  },
  {
    name: 'deduplicates-for-ever',
    breaks: "tomorrow's job with today's id is dropped",
    failure: /is dropped/,
    edits: [
      [DEDUPLICATION, 'Math.abs(ageMs) < DEDUPLICATION_MS', 'true'],
      [DEDUPLICATION, 'context.clock.wallMs() - DEDUPLICATION_MS', '0'],
    ],
  },
  {
    name: 'deduplication-trusts-memory',
    breaks: 'a new leader stores a repeated send again',
    edits: [[`${SERVICE}/common/messages/deduplicator.ts`, 'wanted.sinceMs !== undefined ||', '']],
  },
  {
    name: 'overtakes-moved',
    breaks: 'a FIFO message passes an earlier one that retention has moved',
    from: 492_000_000,
    edits: [[`${POP}/order/head-reader.ts`, ' && !this.#windows.followsMoved(head)', '']],
  },
  {
    name: 'moved-never-expire',
    breaks: 'a move begins the retention period again',
    from: 492_000_000,
    failure: /after its retention period/,
    edits: [
      [
        `${SERVICE}/common/messages/moved-messages.ts`,
        'stampedMs || storeTimestampMs',
        'storeTimestampMs',
      ],
    ],
  },
  {
    name: 'no-first-offsets',
    breaks: 'no offset marks the backlog of a queue from which nobody has received',
    oracle: 'test',
    test: [TESTS, 'standard: a queue begins'],
    edits: [[`${SERVICE}/broker-services.ts`, '    sqsQueues,\n', '']],
  },
  {
    name: 'retention-leaves-due',
    breaks: 'the checkpoints of deleted messages stay open until the next receive',
    oracle: 'test',
    test: [TESTS, 'standard: retention ends'],
    edits: [[DUE, '(at) => at < first', '() => false']],
  },
])
