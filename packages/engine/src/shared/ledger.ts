/**
 * The public types of `openLedger`, with the guarantees that every implementation provides.
 */
import type { DebugSink, Degradation, LogSink } from '@ringledger/base'

export type LedgerRole = 'leader' | 'follower' | 'candidate' | 'halted'

/** Receives log lines. Every warning and error has an `event` with a stable code. */
export type LedgerLog = LogSink

export interface LedgerMember {
  /** Letters, digits and _, such as `n0`. All replicas must be configured with the same ids. */
  readonly id: string
  /** The address at which this replica listens for its peers. */
  readonly host: string
  readonly port: number
  /**
   * A witness votes and syncs the log, but keeps only the entries that another replica still lacks,
   * and serves neither appends nor reads. There must be more other replicas than witnesses.
   */
  readonly witness?: boolean | undefined
}

/** The current state of a replica in the Raft group. */
export interface LedgerMemberState extends LedgerMember {
  /** False for a learner, which replicates the log but neither votes nor becomes the leader. */
  readonly votes: boolean
  /** Its replication lag: the log bytes not yet on its disk. Undefined except on the leader. */
  readonly behindBytes: number | undefined
}

/** The progress of a new replica, which catches up before it becomes a voter. */
export interface MemberProgress {
  readonly id: string
  /** False if the leader cannot reach it. Start it with the option `joins`. */
  readonly connected: boolean
  readonly behindBytes: number
}

export interface MemberOptions {
  /** Aborts the wait. Completed steps remain, and repeating the call resumes from there. */
  readonly signal?: AbortSignal | undefined
  /** Called several times a second while a new replica catches up. */
  readonly onProgress?: ((progress: MemberProgress) => void) | undefined
}

export interface AddMemberOptions extends MemberOptions {
  /** If true, the replica stays a learner and does not vote. */
  readonly learner?: boolean | undefined
}

export interface RemoveMemberOptions extends MemberOptions {
  /** If true, the replica is removed even if only one beside the witnesses remains. */
  readonly force?: boolean | undefined
}

/** Mutual TLS between replicas. The files are in PEM format, and are reloaded when they change. */
export interface LedgerTls {
  /**
   * `enforcing` rejects plaintext peers. `permissive` accepts both, and uses TLS with peers that
   * support it, so that TLS can be enabled in a rolling restart.
   */
  readonly mode: 'disabled' | 'permissive' | 'enforcing'
  readonly certPath: string
  readonly keyPath: string
  readonly keyPassword?: string
  /** The CA certificate. Default: all replicas share the certificate in `certPath`. */
  readonly trustCertPath?: string
}

export interface LedgerOptions {
  /**
   * Created if it does not exist. The log is in `<directory>/dledger-<selfId>`. `:memory:`, for
   * tests, creates a new log in memory (on macOS in a temporary directory) and deletes it on close.
   */
  readonly directory: string
  /**
   * The name of the Raft group. Connections from other Raft groups are rejected. Default `ledger`.
   */
  readonly group?: string
  /** The id of this replica. Default `n0`. */
  readonly selfId?: string
  /**
   * The initial replicas of the Raft group, including this one. If absent, this is a single replica
   * that opens no port. After a membership change, the configuration in the log overrides this.
   */
  readonly members?: readonly LedgerMember[]
  /**
   * If true, this replica waits to be added to a running Raft group with `addMember`. `members`
   * needs only this replica. The option may stay set after the replica has joined.
   */
  readonly joins?: boolean
  /**
   * Replicas with empty directories bootstrap a Raft group immediately if all of them run. If only
   * a majority runs, it waits this long for the others, which may have the log of an existing Raft
   * group. Default `Infinity`. With a finite value, lost disks can create a second Raft group.
   */
  readonly foundingWaitMs?: number
  /** The local address on which to listen for peers. Default: this replica's `host`. */
  readonly bindAddress?: string
  /**
   * At least 16 characters, equal on all replicas, which prove it to each other before they send
   * anything else. Required with `members` on other hosts, unless `tls.mode` is `enforcing`.
   */
  readonly secret?: string | undefined
  /** Accepted like `secret`, while that is being changed. */
  readonly alternateSecret?: string | undefined
  /**
   * Admits replicas without the secret, as for a downgrade to 0.7.0. Whoever reaches the port can
   * then read and change the log.
   */
  readonly allowReplicasWithoutSecret?: boolean | undefined
  /** TLS between replicas. Default: plaintext. */
  readonly tls?: LedgerTls
  /**
   * The replica that should be the leader whenever possible, or several in order of preference,
   * separated by `;`. Default: none.
   */
  readonly preferredLeaderId?: string
  /**
   * A follower without contact with its leader for this long, plus a random jitter of up to 50%,
   * starts an election. Default 600. With a low value, a short pause of the leader causes an
   * election; with a high one, failover is slow.
   */
  readonly electionTimeoutMs?: number
  /**
   * A leader sends to each follower at least this often. Default 100; at most half of
   * `electionTimeoutMs`.
   */
  readonly heartbeatIntervalMs?: number
  /**
   * The size of a segment file; `trimPrefix` deletes whole segments. Default 64 MiB. It cannot
   * change once the directory exists, and must be equal on all replicas.
   */
  readonly segmentBytes?: number
  /** The size of the log's tail that is kept in shared memory. Default 32 MiB. */
  readonly arenaBytes?: number
  /**
   * The maximum size of a new entry, including its 48-byte header. Default 1 MiB. Stored entries
   * may be larger.
   */
  readonly maxEntryBytes?: number
  /** Free space to leave on the disk; with less, appends fail with `DISK_FULL`. Default 256 MiB. */
  readonly minimumFreeBytes?: number
  /**
   * With `sync`, the default, an append resolves when a majority has written it to disk
   * (fdatasync). With `memory` it resolves when a majority has it in memory, so the latest entries
   * are lost if a majority crashes simultaneously.
   */
  readonly durability?: 'sync' | 'memory'
  /**
   * Receives log lines for operators: elections, recovery, corruption, connections. By default,
   * errors such as a full disk, and the reason why no leader can be elected, are emitted as process
   * warnings, and other lines are dropped.
   */
  readonly log?: LedgerLog
  /** Turns on rate-limited debug output of Raft, and receives it. */
  readonly debugLog?: DebugSink | undefined
  /**
   * Returns this replica's latest snapshot for a peer that calls `fetchSnapshot`. At most 1 GiB.
   */
  readonly snapshot?: (() => Uint8Array | Promise<Uint8Array>) | undefined
}

/**
 * The location of an appended entry in the log. It is the same on every replica and never changes.
 */
export interface Appended {
  /** Counts entries from 0, including the no-op entry with which each new leader opens its term. */
  readonly index: number
  readonly term: number
  /** Byte offset of the entry in the log. */
  readonly position: number
}

/** The result of `appendAll`. */
export interface AppendedAll {
  readonly count: number
  /** The last entry; undefined when there was none. */
  readonly last: Appended | undefined
}

export interface LedgerEntry extends Appended {
  /** The caller may retain it: its ArrayBuffer is at most twice as long. */
  readonly body: Uint8Array
}

/** The end of a prefix of the log: the index and the end position of its last entry. */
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
   * leader is searching for the position up to which both logs match. `behindLogStart`: needs
   * entries that were trimmed here, so its log is reset to this log's start (see
   * `onSnapshotNeeded`).
   */
  readonly state: 'probe' | 'replicate' | 'catchUp' | 'behindLogStart'
  /** The peer's durable log matches the leader's up to this position. */
  readonly matchPosition: number
  /**
   * The index of the last committed entry on the peer's disk, suitable for `trimPrefix`; -1 if
   * there is none, or if it was trimmed here.
   */
  readonly matchIndex: number
  /** Milliseconds since its last message. */
  readonly silentMs: number
}

export interface LedgerFailure {
  /** The file whose write or sync failed first; empty if the cause was not a file. */
  readonly file: string
  readonly error: string
}

/** This replica's current view. Information about other replicas may be stale. */
export interface LedgerStatus {
  readonly selfId: string
  readonly role: LedgerRole
  readonly term: number
  /** Undefined while no leader is known. */
  readonly leaderId: string | undefined
  /**
   * True if this replica is the leader and has committed an entry of its own term, so that it can
   * serve reads and appends.
   */
  readonly serving: boolean
  /** The start of the oldest retained entry; everything before it was trimmed. */
  readonly first: LogPoint
  /** The end of this replica's log, including uncommitted entries. */
  readonly end: LogPoint
  /** The log is durable on this replica up to this position. */
  readonly durablePosition: number
  /** Reads on this replica see the log up to this point. */
  readonly committed: LogPoint
  /** The other replicas, on the leader; empty elsewhere. */
  readonly peers: readonly LedgerPeerStatus[]
  readonly disk: 'ok' | 'full' | 'failed'
  /**
   * Why this replica should not be the leader: `disk_full`, `slow_disk`, and under a state machine
   * `restoring` or `stuck_thread` (a blocked event loop); absent while it is healthy. A degraded
   * leader transfers leadership if a follower is healthy.
   */
  readonly degraded?: Degradation
  /** The age of the oldest write that is not synced, in steps of 100 ms; absent below the first. */
  readonly pendingWriteMs?: number
  /** The number of corrupt entries here that are waiting for another replica's copy. */
  readonly damagedEntries: number
  /**
   * True while this replica is missing entries that it once acknowledged. It does not vote until it
   * has recovered them.
   */
  readonly healing: boolean
  /** The id that the Raft group got at bootstrap; empty until this replica has learned it. */
  readonly groupId: string
  /** Why no leader can be elected, with the remedy; empty if no reason is known. */
  readonly blocked: string
  /** Why this replica halted; undefined unless it has. */
  readonly failure: LedgerFailure | undefined
  /** True after `close`. The role is `halted` then. */
  readonly closed: boolean
}

export interface RoleEvent {
  readonly role: LedgerRole
  readonly term: number
  readonly leaderId: string | undefined
  /** A human-readable reason for the role change. */
  readonly reason: string
}

/** Called on the thread that opened the ledger. They must not throw. */
export interface LedgerHandlers {
  /** Reads on this replica now see the log up to `end`. One call may cover many entries. */
  onCommit?(end: LogPoint): void
  onRole?(event: RoleEvent): void
  /** This replica has halted permanently; `status().failure` has the same reason. */
  onHalted?(reason: string): void
  /**
   * The other replicas had trimmed entries that this one was missing, so its log now starts at
   * `firstIndex`. A state machine needs another replica's snapshot of everything before. This may
   * happen before you subscribe: then `status().first` is beyond the state machine's last applied
   * entry, and reads from that entry fail with `TrimmedError`.
   */
  onSnapshotNeeded?(firstIndex: number): void
  /**
   * True: the disk is full, and a leader rejects appends with `DISK_FULL`. False: there is space
   * again.
   */
  onDiskFull?(full: boolean): void
}

export interface ReadOptions {
  /** The last index to read. Default: none. */
  readonly untilIndex?: number
  /** At the end of the committed log, wait for more entries. By default the read stops there. */
  readonly follow?: boolean
  /** Aborts the read, which then fails with `ABORTED`. */
  readonly signal?: AbortSignal
}

export interface CatchUpOptions {
  readonly signal?: AbortSignal
  /**
   * Resolves with the last entry that `read` returns, for a loop that compares it with the last one
   * that it has seen. By default the index may be that of the no-op entry that opens a term.
   */
  readonly skipNoOps?: boolean
}

export interface FetchOptions {
  /** The replica to fetch from. Default: the leader. */
  readonly from?: string
  readonly signal?: AbortSignal
}

/** One metric. `read` returns its current value. */
export interface LedgerMetric {
  readonly name: string
  readonly help: string
  read(): number
}

export interface AppendOptions {
  /** Aborts the wait for the append, which then fails with `ABORTED`. */
  readonly signal?: AbortSignal
  /**
   * Appends only if this is the index of the log's last entry, as returned by `readIndex`; -1 for
   * an empty log. Otherwise the append fails with `CONFLICT`. This is a compare-and-set: a decision
   * based on the log's contents is recorded only if the log is unchanged, and a retried append is
   * not duplicated.
   */
  readonly expectedLastIndex?: number
}

export interface Ledger {
  /**
   * Appends one entry. Resolves once it is committed (see `durability`) and, with `sync`, readable
   * here. `body` must not change until then.
   *
   * Backpressure: when the ring to the consensus thread is full, or the leader is waiting for its
   * disk or for a majority, appends are queued in order. Once 4,096 appends or 8 MiB are queued,
   * further ones fail with `BUSY`.
   *
   * @throws AppendError
   * - `NOT_LEADER`: append at the leader, which is `leaderId` if known. Nothing was written.
   * - `HANDING_OVER`: a transfer is in progress; append at the next leader. Nothing was written.
   * - `BUSY`: too many appends are queued. Nothing was written.
   * - `CONFLICT`: the log does not end at `expectedLastIndex`. Nothing was written.
   * - `TOO_LARGE`: the entry exceeds `maxEntryBytes`. Nothing was written.
   * - `DISK_FULL`: the leader's disk is full, or its witness's. Nothing was written.
   * - `LEADERSHIP_LOST`: the leader changed while the entry was in flight. It may still commit.
   * - `HALTED`, `CLOSED`, `ABORTED`: `mayCommit` shows whether the entry may still commit.
   */
  append(body: Uint8Array, options?: AppendOptions): Promise<Appended>

  /**
   * Resolves when there is capacity for an append. Await it before each append, and none fails with
   * `BUSY`, however many are in flight.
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
   * Appends all values of `bodies` in order, as fast as the Raft group accepts them: a bulk import
   * or an endless stream. It applies backpressure to `bodies`, so memory is bounded and nothing
   * fails with `BUSY`. Entries of other callers may be interleaved.
   *
   * @throws AppendError as `append`. `bodies` is not consumed after the first failure. `appended`
   * is the number of leading entries that are in the log: resume from there. With `mayCommit`, some
   * later ones may be in it too. An error from `bodies` is rethrown unchanged, once the earlier
   * values are in the log.
   */
  appendAll(
    bodies: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
    options?: { readonly signal?: AbortSignal },
  ): Promise<AppendedAll>

  /**
   * Reads committed entries in order, from an index or position. The no-op entries that open terms
   * are skipped. A position inside an entry starts with that entry. This reads the local log; for a
   * linearizable read, first call `readIndex` on the leader.
   *
   * @throws TrimmedError if the entry was trimmed here; LedgerError `CORRUPT` if stored bytes fail
   * their checksum (they are never returned), `ABORTED`, `CLOSED`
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
   * A barrier for linearizable reads. When it resolves, a majority has confirmed that this replica
   * was still the leader after the call, and local reads see everything that was acknowledged
   * before the call. It does not rely on clocks. Resolves with the end of the log that reads see.
   * @throws AppendError `NOT_LEADER`, `BUSY` (too many pending), `HALTED`, `CLOSED`
   */
  readIndex(): Promise<LogPoint>

  /**
   * The same barrier on any replica: a follower queries its leader. When it resolves, local reads
   * see everything that was acknowledged anywhere before the call. While there is no leader, it
   * waits until `signal` fires.
   * @throws AppendError `ABORTED`, `HALTED`, `CLOSED`
   */
  catchUp(options?: CatchUpOptions): Promise<LogPoint>

  /**
   * Resolves with the leader's id once one is known, which may be this replica's own.
   * @throws AppendError `ABORTED`, `HALTED`, `CLOSED`
   */
  waitForLeader(options?: { readonly signal?: AbortSignal }): Promise<string>

  /**
   * Reports changes from now on; `status` has the current state. Returns a function that
   * unsubscribes.
   */
  subscribe(handlers: LedgerHandlers): () => void

  /**
   * Transfers leadership to `targetId`, or to the follower with the longest log, preferring one
   * with free disk space. Resolves when this replica is no longer the leader; until then appends
   * fail with `HANDING_OVER`.
   * @throws AppendError `NOT_LEADER`; LedgerError `BAD_REQUEST` (no such replica), `BUSY` (a
   * transfer is in progress), `TIMEOUT` (this replica is still the leader, for example because the
   * target is not connected)
   */
  transferLeadership(targetId?: string): Promise<void>

  /** This replica's view of the membership configuration. Empty if it has not been added yet. */
  members(): readonly LedgerMemberState[]

  /**
   * Adds a replica to the running Raft group. Open the new replica with the option `joins`. It
   * catches up as a learner and is then promoted to voter, at which point this resolves. Like the
   * next two methods, this can be called on any replica, and resumes if called again after a
   * failure.
   *
   * @throws LedgerError `BAD_REQUEST` (rejected, with reason and remedy), `TIMEOUT` (there is no
   * leader); AppendError `ABORTED`, `CLOSED`, `HALTED`
   */
  addMember(member: LedgerMember, options?: AddMemberOptions): Promise<void>

  /**
   * Removes a replica. A leader transfers leadership first. The removed replica stays open without
   * a leader, and can be closed.
   * @throws as `addMember`
   */
  removeMember(id: string, options?: RemoveMemberOptions): Promise<void>

  /**
   * Replaces a replica: adds `by`, waits until it has caught up, and removes `id`. A replica that
   * is not running is removed first. `by` may reuse the id of a stopped replica.
   * @throws as `addMember`
   */
  replaceMember(id: string, by: LedgerMember, options?: MemberOptions): Promise<void>

  /** The current state. It never waits for the consensus thread, and is at most about 25 ms old. */
  status(): LedgerStatus

  /**
   * Fetches the snapshot that the `snapshot` option of the leader, or of another replica, returns.
   * A replica needs it when `onSnapshotNeeded` is called. Waits while the source is unreachable.
   * @throws LedgerError `BAD_REQUEST` (the source provides no snapshot); AppendError `ABORTED`,
   * `CLOSED`, `HALTED`
   */
  fetchSnapshot(options?: FetchOptions): Promise<Uint8Array>

  /**
   * The metrics, each with a function that reads it: suitable for the `collect` of a prom-client
   * `Gauge`, or the callback of an OpenTelemetry observable gauge.
   */
  metrics(): readonly LedgerMetric[]

  /**
   * Deletes the segments, on this replica only, that contain nothing after entry `throughIndex`.
   * You need a snapshot of everything up to that entry. Resolves with the first retained index. It
   * costs nothing if there is no such segment, and queued calls are coalesced.
   * @throws LedgerError `BAD_REQUEST` if `throughIndex` is not committed here
   */
  trimPrefix(throughIndex: number): Promise<{ firstIndex: number }>

  /**
   * Rejects new appends, completes the accepted ones, transfers leadership if this replica is the
   * leader, and closes the files. Resolves when the threads have exited. It may be called more than
   * once.
   *
   * Appends that reach no majority are abandoned after 5 s, or when `signal` fires. They fail with
   * `CLOSED`, whose `mayCommit` shows whether the entry may still commit.
   */
  close(options?: { readonly signal?: AbortSignal }): Promise<void>
}

/** Converts between values and entry bodies. It must not change while entries are retained. */
export interface ValueCodec<Value> {
  encode(value: Value): Uint8Array
  decode(body: Uint8Array): Value
}

/** `utf8` for strings, `json` or `msgpack` for objects, or a codec of your own. */
export type ValueEncoding<Value> = 'utf8' | 'json' | 'msgpack' | ValueCodec<Value>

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
