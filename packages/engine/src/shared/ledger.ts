/**
 * What `openLedger` takes and returns. There are only types here, with the promises that every
 * implementation keeps.
 */
import type { DebugSink, LogSink } from '@ringledger/base'

export type LedgerRole = 'leader' | 'follower' | 'candidate' | 'halted'

/** Receives log lines. Every warning and error has an `event` with a stable code. */
export type LedgerLog = LogSink

export interface LedgerMember {
  /** Letters, digits and _, such as `n0`. All members must be given the same ids. */
  readonly id: string
  /** The address where this member listens for the others. */
  readonly host: string
  readonly port: number
}

/** A member of the group as it is now. */
export interface LedgerMemberState extends LedgerMember {
  /** False for a learner: it copies the log, and neither votes nor leads. */
  readonly votes: boolean
  /**
   * How much of the log it still has to write to its disk. Undefined where this node does not lead.
   */
  readonly behindBytes: number | undefined
}

/** A new member copies the log before it gets its vote. */
export interface MemberProgress {
  readonly id: string
  /** False: the leader does not reach it. Start it with the option `joins`. */
  readonly connected: boolean
  readonly behindBytes: number
}

export interface MemberOptions {
  /** Ends the wait. What was changed stays; the same call goes on from there. */
  readonly signal?: AbortSignal | undefined
  /** Called several times a second while a new member copies. */
  readonly onProgress?: ((progress: MemberProgress) => void) | undefined
}

export interface AddMemberOptions extends MemberOptions {
  /** True: it stays a learner, a copy without a vote. */
  readonly learner?: boolean | undefined
}

/**
 * Files in PEM format, which are read again when they change. Each member shows its certificate and
 * checks that of the other.
 */
export interface LedgerTls {
  /**
   * `enforcing` refuses members in clear text. `permissive` takes both, and speaks TLS with members
   * that understand it, so that a group can change over one by one.
   */
  readonly mode: 'disabled' | 'permissive' | 'enforcing'
  readonly certPath: string
  readonly keyPath: string
  readonly keyPassword?: string
  /** The authority of the certificates. Default: all members have the one in `certPath`. */
  readonly trustCertPath?: string
}

export interface LedgerOptions {
  /**
   * Created if there is none. The log is in `<directory>/dledger-<selfId>`. With `:memory:`, for
   * tests, it is new, in memory (on macOS in a temporary directory), and gone when it closes.
   */
  readonly directory: string
  /** The group's name: connections of nodes of other groups are refused. Default `ledger`. */
  readonly group?: string
  /** Which member this node is. Default `n0`. */
  readonly selfId?: string
  /**
   * The members with which the group begins, including this one. Absent: a group of one that opens
   * no port. Once members have changed, the log knows better.
   */
  readonly members?: readonly LedgerMember[]
  /**
   * True: this node is to be added to a group that runs (`addMember` there). It waits until then.
   * `members` needs only this node. It may stay when the node belongs to the group.
   */
  readonly joins?: boolean
  /**
   * Members with empty directories found a group at once if all of them run. If only a majority
   * does, they wait this long for the others, which may have the log of an existing group. Default
   * 7,000. Use `Infinity` in production, so that lost disks can never lead to a second group.
   */
  readonly foundingWaitMs?: number
  /** The local address to listen on for the other members. Default: this member's `host`. */
  readonly bindAddress?: string
  /** How members speak with each other. Default: in clear text. */
  readonly tls?: LedgerTls
  /** The member that should lead whenever it can. Default: none. */
  readonly preferredLeaderId?: string
  /**
   * A follower that hears nothing from its leader for this long starts an election; a random part
   * of up to half of it is added each time. Default 600. With a low value a short pause of the
   * leader causes an election; with a high one it takes long to replace a leader that has failed.
   */
  readonly electionTimeoutMs?: number
  /**
   * A leader sends to each follower at least this often. Default 100; at most half of
   * `electionTimeoutMs`.
   */
  readonly heartbeatIntervalMs?: number
  /**
   * Size of a data file; `trimPrefix` deletes whole files. Default 64 MiB. It cannot change once
   * the directory exists, and must be equal on all members.
   */
  readonly segmentBytes?: number
  /** How much of the newest part of the log is kept in shared memory. Default 32 MiB. */
  readonly arenaBytes?: number
  /**
   * Size of the longest possible entry, including its header of 48 bytes. Default 1 MiB; must be
   * equal on all members.
   */
  readonly maxEntryBytes?: number
  /** Free space to leave on the disk; with less, appends fail with `DISK_FULL`. Default 256 MiB. */
  readonly minimumFreeBytes?: number
  /**
   * With `sync`, the default, an append resolves when a majority has written it to disk
   * (fdatasync). With `memory` it resolves when a majority has it in memory: the newest entries are
   * lost when a majority dies at once.
   */
  readonly durability?: 'sync' | 'memory'
  /**
   * Receives log lines for operators: elections, recovery, damage, connections. Default: errors,
   * such as a full disk, are warnings of the process, and the others are dropped.
   */
  readonly log?: LedgerLog
  /** Turns on rate-limited debug output of Raft, and receives it. */
  readonly debugLog?: DebugSink | undefined
  /**
   * Gives this member's newest snapshot to a member that calls `fetchSnapshot`. At most 1 GiB.
   */
  readonly snapshot?: (() => Uint8Array | Promise<Uint8Array>) | undefined
}

/** Where an appended entry is in the log: the same on every member, and for ever. */
export interface Appended {
  /**
   * Counts entries from 0 on, including the no-op entry with which each new leader opens its term.
   */
  readonly index: number
  readonly term: number
  /** Byte offset of the entry in the log. */
  readonly position: number
}

/** What `appendAll` has put into the log. */
export interface AppendedAll {
  readonly count: number
  /** The last entry; undefined when there was none. */
  readonly last: Appended | undefined
}

export interface LedgerEntry extends Appended {
  /** Yours to keep: its ArrayBuffer is at most twice as long. */
  readonly body: Uint8Array
}

/** The end of a part of the log: the index of its last entry and the position where that ends. */
export interface LogPoint {
  /** -1 before the first entry. */
  readonly index: number
  readonly position: number
}

export interface LedgerPeerStatus {
  readonly id: string
  readonly connected: boolean
  /**
   * `replicate`: receives entries as they are appended. `catchUp`: is far behind. `probe`: the
   * leader is looking for the place up to which both logs agree. `behindLogStart`: needs entries
   * that were trimmed here, so its log is reset to this log's start (see `onSnapshotNeeded` there).
   */
  readonly state: 'probe' | 'replicate' | 'catchUp' | 'behindLogStart'
  /** Up to here the peer has the same log on its disk. */
  readonly matchPosition: number
  /**
   * The last committed entry that the peer has on its disk, in the numbers of `trimPrefix`; -1 when
   * there is none, or when it was trimmed here.
   */
  readonly matchIndex: number
  /** Milliseconds since its last message. */
  readonly silentMs: number
}

export interface LedgerFailure {
  /** The file whose write or sync failed first; empty when the cause was no file. */
  readonly file: string
  readonly error: string
}

/** What this node knows now. What it says of other members may be out of date. */
export interface LedgerStatus {
  readonly selfId: string
  readonly role: LedgerRole
  readonly term: number
  /** Undefined while no leader is known. */
  readonly leaderId: string | undefined
  /**
   * True when this node leads and has committed an entry of its own term, so that it can answer
   * reads and appends.
   */
  readonly serving: boolean
  /** The start of the oldest entry kept here; everything before it was trimmed. */
  readonly first: LogPoint
  /** The end of this node's log, including what is not committed. */
  readonly end: LogPoint
  /** Up to here the log is on this node's disk. */
  readonly durablePosition: number
  /** Reads on this node see the log up to this point. */
  readonly committed: LogPoint
  /** The other members, on a leader; empty on other nodes. */
  readonly peers: readonly LedgerPeerStatus[]
  readonly disk: 'ok' | 'full' | 'failed'
  /** How many entries are damaged here and wait for another member's copy. */
  readonly damagedEntries: number
  /**
   * True while this node lacks entries that it once acknowledged. It does not vote until it has
   * them again.
   */
  readonly healing: boolean
  /** The id that the group got when it was founded; empty until this replica knows it. */
  readonly groupId: string
  /** Why no leader can be elected, and what to do; empty if this replica knows no reason. */
  readonly blocked: string
  /** Why this node left its group; undefined while it has not. */
  readonly failure: LedgerFailure | undefined
  /** True after `close`. The role is `halted` then. */
  readonly closed: boolean
}

export interface RoleEvent {
  readonly role: LedgerRole
  readonly term: number
  readonly leaderId: string | undefined
  /** Why the role changed, as a text for people. */
  readonly reason: string
}

/** Called on the thread that opened the ledger. They must not throw. */
export interface LedgerHandlers {
  /** Reads on this node now see the log up to `end`. One call may stand for many entries. */
  onCommit?(end: LogPoint): void
  onRole?(event: RoleEvent): void
  /** This node has left its group for good; `status().failure` says the same. */
  onHalted?(reason: string): void
  /**
   * The others had trimmed entries that this member lacked, so its log now starts at `firstIndex`.
   * A state machine needs another member's snapshot of everything before. It may happen before you
   * subscribe: then `status().first` is beyond what the state machine has applied, and reads from
   * there fail with `TrimmedError`.
   */
  onSnapshotNeeded?(firstIndex: number): void
  /**
   * True: the disk is full, and a leader refuses appends with `DISK_FULL`. False: there is space
   * again.
   */
  onDiskFull?(full: boolean): void
}

export interface ReadOptions {
  /** The last index to read. Default: none. */
  readonly untilIndex?: number
  /** At the end of the committed log, wait for more. By default the read ends there. */
  readonly follow?: boolean
  /** Aborts the read, which then fails with `ABORTED`. */
  readonly signal?: AbortSignal
}

export interface FetchOptions {
  /** The member to ask. Default: the leader. */
  readonly from?: string
  readonly signal?: AbortSignal
}

/** One figure. `read` gives its present value. */
export interface LedgerMetric {
  readonly name: string
  readonly help: string
  read(): number
}

export interface AppendOptions {
  /** Ends the wait for the append, which then fails with `ABORTED`. */
  readonly signal?: AbortSignal
  /**
   * Appends only if this is the index of the log's last entry, as `readIndex` has given it; -1 for
   * an empty log. Otherwise the append fails with `CONFLICT`. So a decision that was made by what
   * the log said is taken only if that still holds, and an append that is repeated is in the log
   * once.
   */
  readonly expectedLastIndex?: number
}

export interface Ledger {
  /**
   * Appends one entry. Resolves once it is committed (see `durability`) and, with `sync`, readable
   * here. `body` must not change until then.
   *
   * When the ring to the consensus thread is full, or the leader waits for its disk or for a
   * majority, appends wait in order for room. Once 4,096 appends or 8 MiB wait, further ones fail
   * with `BUSY`.
   *
   * @throws AppendError
   * - `NOT_LEADER`: append at the leader, `leaderId` if that is known. Nothing was written.
   * - `HANDING_OVER`: leadership is moving; append at the next leader. Nothing was written.
   * - `BUSY`: too many appends wait for room. Nothing was written.
   * - `CONFLICT`: the log does not end at `expectedLastIndex`. Nothing was written.
   * - `TOO_LARGE`: the entry is above `maxEntryBytes`. Nothing was written.
   * - `DISK_FULL`: the leader's disk is full. Nothing was written.
   * - `LEADERSHIP_LOST`: leadership moved while the entry was on its way. It may still commit.
   * - `HALTED`, `CLOSED`, `ABORTED`: `mayCommit` says whether the entry may still commit.
   */
  append(body: Uint8Array, options?: AppendOptions): Promise<Appended>

  /**
   * Resolves when there is room for an append: await it before each one, and none fails with
   * `BUSY`, however many are under way.
   * @throws AppendError `HALTED`, `CLOSED`
   */
  ready(): Promise<void>

  /**
   * Appends entries with no other entry between them. The leader puts all of them into its log or
   * none. They commit in order: if the leader is lost, the first ones may survive without the
   * others. It fails like `append`, for all of them together, and with `TOO_LARGE` also when the
   * batch does not fit into one frame: 2 MiB, or `maxEntryBytes` if that is more, counting 4 extra
   * bytes per body.
   */
  appendBatch(bodies: readonly Uint8Array[]): Promise<Appended[]>

  /**
   * Appends everything that `bodies` gives, in its order, as fast as the group takes it: an import,
   * or a stream that does not end. It takes more only when there is room, so memory is bounded and
   * nothing fails with `BUSY`. Entries of other callers may lie between them.
   *
   * @throws AppendError as `append`. Nothing is taken from `bodies` after the first failure.
   * `appended` says how many entries, from the first one on, are in the log: go on from there. With
   * `mayCommit` some of those after them may be in it, too. An error of `bodies` is thrown as it
   * is, when what was taken before is in the log.
   */
  appendAll(
    bodies: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
    options?: { readonly signal?: AbortSignal },
  ): Promise<AppendedAll>

  /**
   * Committed entries from an index or position on, in order. The no-op entries that open terms are
   * left out. A position inside an entry starts with that entry. This reads what this node has; for
   * a linearizable read, call `readIndex` on the leader first.
   *
   * @throws TrimmedError when the entry was trimmed here; LedgerError `CORRUPT` when stored bytes
   * fail their checksum (they are never returned), `ABORTED`, `CLOSED`
   */
  read(
    from: { readonly index: number } | { readonly position: number },
    options?: ReadOptions,
  ): AsyncIterable<LedgerEntry>

  /**
   * The committed entry at `index`; undefined when nothing is committed there yet, or when it is
   * the no-op entry that opens a term.
   * @throws TrimmedError; LedgerError `CORRUPT`, `CLOSED`
   */
  get(index: number): Promise<LedgerEntry | undefined>

  /**
   * A barrier for linearizable reads. When it resolves, a majority has confirmed that this node
   * still led after the call, and reads here see everything that was acknowledged before the call.
   * No clock is trusted. Resolves with the end of the log that reads see.
   * @throws AppendError `NOT_LEADER`, `BUSY` (too many wait), `HALTED`, `CLOSED`
   */
  readIndex(): Promise<LogPoint>

  /**
   * The same barrier on every member: a follower asks its leader. When it resolves, reads here see
   * everything that was acknowledged anywhere before the call. While the group has no leader it
   * waits, until `signal` fires. Leaders up to 0.1.0+a89bdad do not respond.
   * @throws AppendError `ABORTED`, `HALTED`, `CLOSED`
   */
  catchUp(options?: { readonly signal?: AbortSignal }): Promise<LogPoint>

  /**
   * Resolves with the leader's id once this node knows one; it may be its own.
   * @throws AppendError `ABORTED`, `HALTED`, `CLOSED`
   */
  waitForLeader(options?: { readonly signal?: AbortSignal }): Promise<string>

  /**
   * Reports changes from now on; `status` has the present state. Returns a function that ends the
   * subscription.
   */
  subscribe(handlers: LedgerHandlers): () => void

  /**
   * Hands leadership to `targetId`, or to the follower with the longest log, if possible one whose
   * disk has space. Resolves when this node is no longer the leader; until then appends fail with
   * `HANDING_OVER`.
   * @throws AppendError `NOT_LEADER`; LedgerError `BAD_REQUEST` (no such member), `BUSY` (a
   * transfer is under way), `TIMEOUT` (this node still leads, for example because the member is not
   * connected)
   */
  transferLeadership(targetId?: string): Promise<void>

  /** The members as this node knows them. Empty on a node that was not added yet. */
  members(): readonly LedgerMemberState[]

  /**
   * Adds a member to the running group. Open the new one with the option `joins`. It copies the log
   * first, and gets its vote when it has caught up; then this resolves. It may be called on every
   * member, like the next two, and again after a failure: it goes on where it ended.
   *
   * @throws LedgerError `BAD_REQUEST` (refused, with the reason and what to do), `TIMEOUT` (the
   * group has no leader); AppendError `ABORTED`, `CLOSED`, `HALTED`
   */
  addMember(member: LedgerMember, options?: AddMemberOptions): Promise<void>

  /**
   * Removes a member. A leader hands leadership over first. The removed node stays open, follows
   * nobody and can be closed.
   * @throws as `addMember`
   */
  removeMember(id: string, options?: MemberOptions): Promise<void>

  /**
   * Puts one member in the place of another: adds `by`, waits until it has caught up, and removes
   * `id`. One that is not running is removed first. `by` may have the id of a server that is
   * switched off.
   * @throws as `addMember`
   */
  replaceMember(id: string, by: LedgerMember, options?: MemberOptions): Promise<void>

  /** The present state. It never waits for the consensus thread and is at most about 25 ms old. */
  status(): LedgerStatus

  /**
   * The snapshot of the leader, or of another member, as its option `snapshot` gives it: what a new
   * member needs when `onSnapshotNeeded` is called. While that member cannot be reached it waits.
   * @throws LedgerError `BAD_REQUEST` (it gives no snapshot); AppendError `ABORTED`, `CLOSED`,
   * `HALTED`
   */
  fetchSnapshot(options?: FetchOptions): Promise<Uint8Array>

  /**
   * The figures for monitoring, each with a function that reads it: for a `Gauge` of prom-client
   * and its `collect`, or an observable gauge of OpenTelemetry and its callback.
   */
  metrics(): readonly LedgerMetric[]

  /**
   * Deletes the data files, on this node only, that hold nothing after entry `throughIndex`. You
   * need a snapshot of everything up to that entry. Resolves with the first index that is kept. It
   * costs nothing when there is no such file, and calls that wait for another one are done at once.
   * @throws LedgerError `BAD_REQUEST` when `throughIndex` is not committed here
   */
  trimPrefix(throughIndex: number): Promise<{ firstIndex: number }>

  /**
   * Refuses new appends, finishes those that were accepted, hands leadership over if this node
   * leads, and closes the files. Resolves when the threads have ended. It may be called more than
   * once.
   *
   * Appends that find no majority are given up after 5 seconds, or when `signal` fires: they fail
   * with `CLOSED`, whose `mayCommit` says whether the entry may still commit.
   */
  close(options?: { readonly signal?: AbortSignal }): Promise<void>
}

/** How values become bodies of entries. It must not change while entries are kept. */
export interface ValueCodec<Value> {
  encode(value: Value): Uint8Array
  decode(body: Uint8Array): Value
}

/** `utf8` for strings, `json` for what JSON can hold, or a codec of your own. */
export type ValueEncoding<Value> = 'utf8' | 'json' | ValueCodec<Value>

export interface ValueEntry<Value> extends LedgerEntry {
  readonly value: Value
}

/** A ledger that was opened with a `valueEncoding`: the same calls, with values for bodies. */
export interface ValueLedger<Value>
  extends Omit<Ledger, 'append' | 'appendBatch' | 'appendAll' | 'read' | 'get'> {
  append(value: Value, options?: AppendOptions): Promise<Appended>
  appendBatch(values: readonly Value[]): Promise<Appended[]>
  appendAll(
    values: Iterable<Value> | AsyncIterable<Value>,
    options?: { readonly signal?: AbortSignal },
  ): Promise<AppendedAll>
  read(
    from: { readonly index: number } | { readonly position: number },
    options?: ReadOptions,
  ): AsyncIterable<ValueEntry<Value>>
  get(index: number): Promise<ValueEntry<Value> | undefined>
}
