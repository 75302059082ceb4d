/** Bugs that take its messages from a healthy gRPC push consumer, or leave them with a dead one. */
import { type Bug, bugSet } from '../bug.ts'

const SOCKETS = 'packages/broker/src/sockets/grpc'
const POP = 'packages/broker/src/service/consuming/pop'
const TEST = `${SOCKETS}/adoption.slow.test.ts`

export const HOLDS: Bug[] = bugSet('holds', { oracle: 'test' }, [
  {
    name: 'drain-is-exit',
    breaks: 'a connection that the replica has ended releases its messages',
    test: [TEST, 'a reset by the replica itself'],
    edits: [[`${SOCKETS}/client-sessions.ts`, 'if (connection.isCutOff)', 'if (false)']],
  },
  {
    name: 'forwarder-crash-is-exit',
    breaks: "a follower's crash releases the messages of the consumers that it forwarded",
    test: [TEST, 'a connection through the follower n1 ends, and so does the link to n1'],
    edits: [[`${SOCKETS}/client-sessions.ts`, 'if (isLost)', 'if (false)']],
  },
  {
    name: 'unread-response-held',
    breaks: 'a message whose response was lost is adopted, and renewed for hours',
    test: [TEST, 'a response that may not have arrived'],
    edits: [
      [`${SOCKETS}/renewals.ts`, "const isHeld = response.state === 'read'", 'const isHeld = true'],
    ],
  },
  {
    name: 'shortened-hold-not-renewed',
    breaks:
      'the drain of a connection that its consumer has left ends the leases of another thread',
    test: [TEST, 'the drain of a connection that its consumer left long ago'],
    edits: [[`${SOCKETS}/adoption.ts`, ' && !hasMessages', '']],
  },
  {
    name: 'holder-not-replayed',
    breaks: 'a new leader does not know who holds a message',
    test: [TEST, "a lease outlasts the leader's death, and ends with its consumer: key order"],
    edits: [[`${POP}/records/revive-records.ts`, '(order ?? former)?.holder', 'undefined']],
  },
  {
    name: 'left-connection-releases',
    breaks: 'the end of a connection that its consumer has left releases adopted messages',
    test: [TEST, 'a connection that its consumer has left cannot release its messages: unordered'],
    edits: [
      [
        `${POP}/records/leases.ts`,
        'lease?.renewer !== undefined && lease.renewer !== renewer',
        'false',
      ],
    ],
  },
])
