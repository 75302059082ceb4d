/**
 * The times of a failover, for every part that moves clients: holds, drains, forwarders, relays,
 * probes and the roster. They follow from the clients' timeouts, which no server can change.
 * Invariant: the order that `ORDER` states. Intervals of retries stay with their loops.
 */
import { assert } from '@ringledger/base'

// The clients' defaults.

/** For a send of Java with all its retries, and for a gRPC call. */
export const SEND_TIMEOUT_MS = 3_000
/** For a queue's lock. Unlike that of a send, it is fixed in the clients' code. */
export const LOCK_TIMEOUT_MS = 1_000
/** Java's timeout for a pull that is not a long poll. */
export const PULL_TIMEOUT_MS = 10_000
export const LONG_POLL_TIMEOUT_MS = 30_000
/** Remoting clients send their heartbeats and refresh their routes at this interval. */
export const CLIENT_REFRESH_MS = 30_000
/** They commit the offsets of all their queues at this interval, changed or not. */
const OFFSET_COMMIT_MS = 5_000
/** Apache's broker keeps a queue's lock for this long, and clients rely on that. */
export const LOCK_LIFE_MS = 60_000

// The broker's limits.

/** The longest that the leader suspends a long poll. */
const SUSPEND_MS = 20_000
/** The default after which a silent connection is closed. */
export const BROKER_IDLE_MS = 120_000
/** The same at a follower or relay in between. The broker comes first if all is well. */
export const FORWARDED_IDLE_MS: number = BROKER_IDLE_MS + 2 * CLIENT_REFRESH_MS

// During an election.

/** A send waits for a leader. That is longer than elections take, and leaves time for a retry. */
export const SEND_HOLD_MS: number = SEND_TIMEOUT_MS / 2
/** Then a replica without a leader sheds its clients, because their sends have stopped waiting. */
export const LEADERLESS_MS: number = SEND_HOLD_MS
/** A connection that was held for longer has no request left. */
export const CONNECTION_HOLD_MS: number = SEND_TIMEOUT_MS
/** Then a gRPC client of a replica's own port is served there, in time for its first call. */
export const OWN_PORT_HOLD_MS: number = SEND_TIMEOUT_MS / 3
/** A leaderless replica suspends a pull. Not 0: without another replica, consumers would spin. */
export const LEADERLESS_SUSPEND_MS = 500
/** A deposed leader waits before it registers as a follower. Its successor needs far less. */
export const SUCCESSOR_FIRST_MS = 300
/** Then a successor stops waiting for a shared port. A running leader releases it at once. */
export const SHARED_PORT_GRACE_MS = 1_000

// A drain.

/** For the responses to requests from before the drain, and for the poll that follows a response. */
export const DRAIN_SETTLE_MS = 100
/** A connection without a send for this long is reset. */
export const DRAIN_QUIET_MS = 500
export const DRAIN_LIMIT_MS = 2_000
/** A follower or relay waits this much longer, so that the leader's drain ends first. */
export const SPLICE_MARGIN_MS = 500
export const SPLICED_DRAIN_LIMIT_MS: number = DRAIN_LIMIT_MS + SPLICE_MARGIN_MS
/** A former leader that has sent nothing for this long after a failover is taken for vanished. */
export const SILENT_LEADER_MS = 500
/** A stopping follower repeats its announcement, because a held connection may reach the leader later. */
export const ANNOUNCE_STOP_MS = 100

// Forwarded requests.

export const LEADER_CONNECT_MS = 500
/** For the leader's response. The client has given up by then. */
export const LEADER_RESPONSE_MS: number = SEND_TIMEOUT_MS
export const LEADER_POLL_MS: number = SUSPEND_MS + LEADER_RESPONSE_MS
/**
 * A send with a key waits for its route. Stored after the end of its drain, it would become a
 * duplicate. A client's three attempts together still outlast an election.
 */
export const FORWARDED_KEY_HOLD_MS = 700
export const OTHER_GROUP_CONNECT_MS = 1_000
/** The other broker group may have to elect a leader first. */
export const OTHER_GROUP_RESPONSE_MS: number = CONNECTION_HOLD_MS + LEADER_RESPONSE_MS
export const OTHER_GROUP_POLL_MS: number = SUSPEND_MS + OTHER_GROUP_RESPONSE_MS
/** A removed replica forwards requests for this long, until all cached routes have expired. */
export const REMOVED_FORWARDS_MS: number = 4 * CLIENT_REFRESH_MS

// A load balancer.

/** HAProxy stops opening connections after 8 failed probes, 100 ms apart. */
const BALANCER_NOTICES_MS = 8 * 100
/**
 * A load balancer without any backend closes new connections, so a former leader stays in rotation
 * until its successor has passed a check.
 */
export const SUCCESSOR_CHECKED_MS = 800
/** A stopping relay fails its probe for this long before it closes its port. */
export const RELAY_STOP_DELAY_MS = 1_500

// A relay.

/** For the responses of a leader that has stepped down. A quota delays one by half of this. */
export const RELAY_SETTLE_MS = 1_000
/** A former leader that has not said so is probably gone, but its report may be on the way. */
export const RELAY_SHORT_SETTLE_MS = 200
/** A client has long given up a request of this age, so a move does not wait for it. */
export const ABANDONED_REQUEST_MS: number = PULL_TIMEOUT_MS
/** Brokers leave some failed requests without a response. A later one is still passed on. */
export const FORGOTTEN_REQUEST_MS: number = 2 * LONG_POLL_TIMEOUT_MS
/** Clients' timeouts have more slack than this for a long poll that begins late. */
export const LATE_POLL_MS = 3_000
/** A client that has missed two heartbeats is not announced to the next leader. */
export const ABSENT_CLIENT_MS: number = 2 * CLIENT_REFRESH_MS
/** Then a connection to the leader that is not ready no longer keeps others from starting. */
export const RELAY_DIAL_TURN_MS = 1_000
/** If the memory has been stuck for this long, the clients that have stalled in it are reset. */
export const STUCK_MEMORY_MS = 1_000
/** A large frame that has waited this long is no longer passed by small ones. */
export const STARVED_FRAME_MS: number = SEND_TIMEOUT_MS
/** For a slow client that keeps memory from others, or whose last requests wait after its exit. */
export const SLOW_CLIENT_MS = 10_000
/** Then a broker group without a leader has an outage, and not an election. */
export const OUTAGE_MS: number = CONNECTION_HOLD_MS
/** A local relay delays a route for this long, while it looks for the leader that the route names. */
export const ROUTE_HOLD_MS = 1_000
/** Then a local relay also asks the next name server. */
export const NEXT_NAME_SERVER_MS = 500
/** Then a local relay frees the port of a broker group that no name server lists. */
export const RELAY_FORGETS_GROUP_MS: number = 20 * CLIENT_REFRESH_MS

// The roster.

/** A silent consumer keeps its queues until its next heartbeat is overdue. */
export const ROSTER_LISTED_MS: number = CLIENT_REFRESH_MS + 10_000
/**
 * The same after a leader's crash, if it sends a heartbeat on each new connection. With queues in
 * this broker group it connects within 5 s, to commit its offsets. Without any it may take 30 s,
 * so a planned change keeps the long wait, unless a queue gets no commits.
 */
export const ROSTER_ANNOUNCED_MS = 15_000
/** Its subscriptions outlast two heartbeats: Go omits one if any replica in its route is down. */
export const ROSTER_KEPT_MS: number = ROSTER_LISTED_MS + CLIENT_REFRESH_MS

/** Each row is a reason, and times that must ascend strictly. */
const ORDER: readonly (readonly [string, ...number[]])[] = [
  ['a held send is forwarded in time', LEADER_CONNECT_MS, SEND_HOLD_MS, SEND_TIMEOUT_MS],
  ['a held call is forwarded in time', OWN_PORT_HOLD_MS + SEND_HOLD_MS, SEND_TIMEOUT_MS],
  [
    'routes settle before clients are shed',
    SUCCESSOR_FIRST_MS,
    SHARED_PORT_GRACE_MS,
    LEADERLESS_MS,
  ],
  ['a pull is redirected before it times out', LEADERLESS_SUSPEND_MS, PULL_TIMEOUT_MS],
  ['a drain finds a silence before its limit', DRAIN_SETTLE_MS, DRAIN_QUIET_MS, DRAIN_LIMIT_MS],
  ['a client that ignores GO_AWAY has a second chance', 2 * DRAIN_QUIET_MS, DRAIN_LIMIT_MS],
  ['the leader ends a spliced connection first', DRAIN_LIMIT_MS, SPLICED_DRAIN_LIMIT_MS],
  ['a send outlasts a drain', SILENT_LEADER_MS, SPLICED_DRAIN_LIMIT_MS, SEND_TIMEOUT_MS],
  ['a drain that is announced late still ends first', ANNOUNCE_STOP_MS, SPLICE_MARGIN_MS],
  ['a forwarded send with a key ends before its drain', FORWARDED_KEY_HOLD_MS, DRAIN_LIMIT_MS],
  ['a forwarded poll ends in time', LEADER_POLL_MS, OTHER_GROUP_POLL_MS, LONG_POLL_TIMEOUT_MS],
  ['a late poll ends in time', SUSPEND_MS + LATE_POLL_MS, LONG_POLL_TIMEOUT_MS],
  ['a relay repeats a send in time', RELAY_SHORT_SETTLE_MS, RELAY_SETTLE_MS, SEND_TIMEOUT_MS],
  ['a send outlasts a connection that hangs', RELAY_DIAL_TURN_MS, SEND_TIMEOUT_MS],
  [
    'stalled clients go first, and slow ones last',
    STUCK_MEMORY_MS,
    STARVED_FRAME_MS,
    SLOW_CLIENT_MS,
  ],
  ['a relay knows a request while its client waits', LONG_POLL_TIMEOUT_MS, FORGOTTEN_REQUEST_MS],
  ['a relay leaves the rotation before it stops', BALANCER_NOTICES_MS, RELAY_STOP_DELAY_MS],
  ['a local relay routes in time', 2 * NEXT_NAME_SERVER_MS + ROUTE_HOLD_MS, SEND_TIMEOUT_MS],
  ['a port outlasts its routes', CLIENT_REFRESH_MS, RELAY_FORGETS_GROUP_MS],
  ['heartbeats keep a connection', ABSENT_CLIENT_MS, BROKER_IDLE_MS, FORWARDED_IDLE_MS],
  ['queues wait for a heartbeat', ROSTER_ANNOUNCED_MS, CLIENT_REFRESH_MS, ROSTER_LISTED_MS],
  [
    'a queue waits for two commits',
    SPLICED_DRAIN_LIMIT_MS + 2 * OFFSET_COMMIT_MS,
    ROSTER_ANNOUNCED_MS,
  ],
  ['subscriptions wait for two', ROSTER_LISTED_MS, 2 * CLIENT_REFRESH_MS, ROSTER_KEPT_MS],
]

for (const [reason, ...timesMs] of ORDER) {
  const ascends = timesMs.every((ms, index) => ms > (timesMs[index - 1] ?? 0))
  assert(ascends, `the timetable of failovers must ensure that ${reason}`)
}
