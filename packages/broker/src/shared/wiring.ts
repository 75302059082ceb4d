/**
 * The shared memory, settings and control messages of a broker's threads. All of it is plain data,
 * passed in workerData or by postMessage.
 */
import type { LogNote, Succession } from '@ringledger/base'
import type { HealthView, LedgerShared, ReplicaView } from '@ringledger/engine/internal'
import type { StandbyProgress } from '@ringledger/engine/membership-steps'
import type { Recovered } from '@ringledger/io'
import type { JournalCommand, JournalNote } from '@ringledger/migration/journal-messages'
import type { GroupRouting } from '@ringledger/network'
import type { LegacyLog, PlainIoShared, PlainRecovered } from '@ringledger/plain-log'
import type { NodeSettings } from '@ringledger/settings'
import type { WriterShared } from '@ringledger/store/shared'
import type {
  BackupStatus,
  EntrySearch,
  FoundEntry,
  HistoryProgress,
  HistoryStatus,
  LogProgress,
  UploaderChange,
} from '@ringledger/tier'
import type { LookupRequest, LookupResult } from '@ringledger/tier/history'
import type { CountersShared, HistogramShared } from 'sharedarraybuffer-ringbuffer'
import type { SamplePiece } from '../metrics/samples.ts'
import type { BrokerGroupChange, BrokerGroupChanged } from './broker-group-changes.ts'
import type { ClusterQuestions, ClusterResponses } from './cluster-questions.ts'
import type { RepairReport, ReplaceEntry } from './entry-repairs.ts'
import type { ReaderShared } from './reader-port.ts'

/** Memory between one network worker and the core and broker threads. */
export interface NetworkWorkerShared {
  readonly bell: SharedArrayBuffer
  /** To the core thread: sends, as read from sockets. */
  readonly reads: SharedArrayBuffer
  /** From the core thread: send responses, and frames that the fast path declined. */
  readonly toClients: SharedArrayBuffer
  /** To the broker thread: all other requests. */
  readonly toBroker: SharedArrayBuffer
  /** From the broker thread: responses. */
  readonly fromBroker: SharedArrayBuffer
}

export interface BrokerShared extends LedgerShared {
  readonly brokerBell: SharedArrayBuffer
  /** Requests, roles and completions. */
  readonly coreToBroker: SharedArrayBuffer
  /** Responses and appends. */
  readonly brokerToCore: SharedArrayBuffer
  /** One for each network worker; none under `threads=folded`. */
  readonly networkWorkers: readonly NetworkWorkerShared[]
  /** A word in which the core thread publishes how it handles sends. */
  readonly coreState: SharedArrayBuffer
  /** The core thread's metric counters. */
  readonly coreCounters: CountersShared
  /** Sends that the core thread rejected. */
  readonly rejections: CountersShared
  /** Latency of sends on the fast path, in ms. */
  readonly sendTimes: HistogramShared
  /** Used only by a plain log. */
  readonly plainIo: PlainIoShared
  readonly reader: ReaderShared
  readonly writer: WriterShared
  /** A `MemoryBudget`. */
  readonly clientMemory: SharedArrayBuffer
  /** See pulses.ts. */
  readonly pulses: SharedArrayBuffer
}

export interface WitnessWorkerData {
  readonly settings: NodeSettings
  readonly shared: LedgerShared
  readonly recovered: Recovered
  readonly pulses: SharedArrayBuffer
}

export interface CoreWorkerData {
  readonly settings: NodeSettings
  readonly shared: BrokerShared
  readonly recovered: Recovered | PlainRecovered
  /** The first reason of the command `vetoFounding`. */
  readonly foundingVeto?: string
  /** See `BrokerWorkerData`. */
  readonly liveMigration?: SharedArrayBuffer | undefined
}

export interface WriterWorkerData extends Pick<BrokerShared, 'writer' | 'pulses'> {
  /** storePathRootDir */
  readonly rootDirectory: string
  readonly maxOpenFiles?: number
}

export interface BrokerWorkerData {
  readonly settings: NodeSettings
  readonly shared: BrokerShared
  readonly legacyLog: LegacyLog
  /** Of the Raft log, or of the plain log in plain mode. */
  readonly logFirstPosition: number
  readonly logEndPosition: number
  readonly logSpans?: Recovered['tail']['spans'] | undefined
  /** Set while the replica takes part in a live migration: the memory of `MigrationWords`. */
  readonly liveMigration?: SharedArrayBuffer | undefined
}

export interface NetworkWorkerData {
  readonly settings: NodeSettings
  readonly shared: BrokerShared
  /** Which of `shared.networkWorkers` this worker is. */
  readonly number: number
  /** Port of the clients; 0: any. */
  readonly port: number
  /** The VIP channel port; 0: none. */
  readonly vipPort: number
}

export interface TierWorkerData {
  readonly settings: NodeSettings
  readonly shared: BrokerShared
  readonly raftFirstPosition: number
}

/** What the broker thread can ask the main thread, and through it the tier thread. */
interface Requests {
  askCluster(questions: ClusterQuestions): ClusterResponses
  /** For the program that started the process. */
  changeGroups(change: BrokerGroupChange): BrokerGroupChanged
  lookup(request: LookupRequest): LookupResult
  /** The result is the problem, or ''. */
  probeBucket(nothing: undefined): string
  findEntry(search: EntrySearch): FoundEntry
}

type RequestKind = keyof Requests
type ResultOf<Kind extends RequestKind> = ReturnType<Requests[Kind]>
type ThreadResponse = { kind: 'response'; id: number; result: ResultOf<RequestKind> }
export type ThreadRequest<Kind extends RequestKind = RequestKind> = {
  [One in Kind]: { kind: One; id: number; request: Parameters<Requests[One]>[0] }
}[Kind]

/** `done` may run while the thread waits for space in a ring. Only ask a tier thread that exists. */
export type Ask = <Kind extends RequestKind>(
  kind: Kind,
  request: Parameters<Requests[Kind]>[0],
  done: (result: ResultOf<Kind>) => void,
) => void

export function responseTo<Kind extends RequestKind>(
  { id }: { kind: Kind; id: number },
  result: ResultOf<Kind>,
): ThreadResponse {
  return { kind: 'response', id, result }
}

/** Broker thread to tier thread, through the main thread. No progress: it no longer leads. */
export type TierRequest =
  | { kind: 'backup'; progress: LogProgress | undefined }
  | { kind: 'history'; progress: HistoryProgress | undefined }
  | ThreadRequest<'lookup' | 'probeBucket' | 'findEntry'>

/** Tier thread to broker thread, through the main thread. */
export type TierReport =
  | { kind: 'backupStatus'; status: BackupStatus }
  | { kind: 'historyStatus'; status: HistoryStatus }
  | { kind: 'historyChange'; term: number; id: number; change: UploaderChange }
  | ThreadResponse

/** The messages that a lookup has found pass two threads without a copy. */
export function transferListOf(report: TierReport): ArrayBuffer[] {
  const result = report.kind === 'response' && report.result
  if (typeof result !== 'object' || !('kind' in result && 'bytes' in result)) return []
  return [result.bytes.buffer as ArrayBuffer]
}

/** Sends that wait for their commit. */
export const MAX_PENDING_SENDS = 32_768
/** A cache line. */
export const CORE_STATE_BYTES = 128
/** Byte offset in `coreState` of a word with this replica's `DiskLevel`, 0 unless it is full. */
export const DISK_FULL_WORD_AT = 64
/** Byte offset in `coreState` of the number of corrupt entries that are not yet repaired. */
export const CORRUPT_WORD_AT = 68
/**
 * Byte offset in `coreState` of a 64-bit word for the broker thread: the log's first position after
 * its last reset, or at startup if it was never reset.
 */
export const LOG_START_WORD_AT = 72
/** Byte offset in `coreState` of the number of user and ACL changes. */
export const ACCESS_CHANGES_WORD_AT = 84
/** Byte offset in `coreState` of a 64-bit word: the store's `derivedPosition` at its start. */
export const DERIVED_WORD_AT = 112
/** Byte offset in `coreState` of a word that is 1 while dispatch waits at an unreadable entry. */
export const DISPATCH_BLOCKED_WORD_AT = 120
/** Byte offset in `coreState` of the number of exceptions that the threads have contained. */
export const CONTAINED_WORD_AT = 124
/** Core thread to main thread. */
export type CoreNote =
  /** `port` of the clients, where this thread has them. */
  | { kind: 'joined'; peerPort: number; port: number | undefined }
  | { kind: 'role'; role: string; term: number; leaderId: string; reason: string }
  /** A peer has connected. `greeting`: where it accepts forwarded connections, if it does. */
  | { kind: 'greeting'; id: string; greeting: string | undefined }
  /** `isRecovering`: the store is a new disk that has no vote yet. */
  | { kind: 'standing'; isRecovering: boolean; groupId: string; supersedes: readonly Succession[] }
  /** A peer's claim, whose proof is not verified yet. */
  | { kind: 'superseded'; succession: Succession }
  /** Undefined: the replica no longer belongs to a standby site. */
  | { kind: 'standbySite'; progress: StandbyProgress | undefined }
  /** Why this follower does not count towards a majority; empty if it does. */
  | { kind: 'readiness'; problem: string }
  | ForwarderNote
  | { kind: 'formerLeaderDrains' }
  | { kind: 'leftGroupAddress' }
  /** `diskFailed`: because a write or sync failed; the reason names the file and the error. */
  | { kind: 'halted'; reason: string; diskFailed: boolean }
  | { kind: 'diskFull'; full: boolean }
  | { kind: 'health'; health: HealthView }
  /** The number of corrupt log entries that are not yet repaired. */
  | { kind: 'damaged'; entries: number }
  | RepairReport
  | { kind: 'transferred'; done: boolean; reason: string }
  | { kind: 'members'; members: readonly ReplicaView[]; leads: boolean }
  | { kind: 'closed' }
  | LogNote

/** If a follower or a relay has crashed, its connections end while their clients live on. */
interface ForwarderLost {
  kind: 'forwarderLost'
  id: string
}

/** A follower or a relay asks for a drain of the connections that it forwards. */
interface ForwarderStops {
  kind: 'followerStops'
  id: string
}

export type ForwarderNote = ForwarderStops | ForwarderLost

/** A forwarder has connections on every thread. */
export function portCommandOf(note: ForwarderNote): ClientPortCommand {
  return note.kind === 'forwarderLost' ? note : { kind: 'drainForwarded', followerId: note.id }
}

/** Main thread to the threads with clients' sockets. */
export type ClientPortCommand =
  | { kind: 'routing'; routing: GroupRouting; isLeaderless: boolean }
  /** For relays. Empty until the Raft group has a committed id. */
  | { kind: 'groupId'; groupId: string }
  /** Another replica leads, and this one is partitioned from it or too slow to serve. */
  | { kind: 'resetClients' }
  /** A follower or a relay is stopping: the connections that it forwards must move. */
  | { kind: 'drainForwarded'; followerId: string }
  | ForwarderLost
  /** The former leader has transferred leadership, and ends the connections that it serves. */
  | { kind: 'formerLeaderDrains' }

/** Main thread to core thread. */
export type CoreCommand =
  | ClientPortCommand
  | ReplaceEntry
  | { kind: 'transfer' }
  | { kind: 'leaveGroupAddress' }
  /** Asks the leader to drain the connections that this replica forwards. */
  | { kind: 'announceStop' }
  | { kind: 'preferLeader'; id: string }
  /** Why this replica must not bootstrap an empty broker group; '' once it may. */
  | { kind: 'vetoFounding'; reason: string }
  /** Whether the registration fails at every name server. */
  | { kind: 'unregistered'; isUnregistered: boolean }
  /** Connections are about to close, so no response may be delayed any longer. */
  | { kind: 'drain' }
  | { kind: 'close' }

/** Broker thread to main thread. */
export type BrokerNote =
  | { kind: 'ready' }
  /** Sent once, when reads from disk are needed or likely. */
  | { kind: 'startReader' }
  | { kind: 'startWriter' }
  | { kind: 'serving'; term: number; leader: boolean }
  /** The current startup work; '' when it is done. */
  | { kind: 'work'; text: string }
  /**
   * Topics that have changed since the last note; all in the first one. `changed` has the JSON of
   * their TopicConfig, or '' for those that are gone.
   */
  | {
      kind: 'topics'
      counter: number
      timestampMs: number
      changed: ReadonlyMap<string, string>
    }
  /** A chunk of the metrics that the main thread requested. */
  | { kind: 'metrics'; piece: SamplePiece; isLast: boolean; workMs: number }
  | ThreadRequest
  /** All pending requests have received a response. */
  | { kind: 'drained' }
  | { kind: 'offsetsFlushed' }
  | JournalNote
  | TierRequest
  | ReplaceEntry
  | { kind: 'closed' }
  | LogNote

/** Main thread to broker thread, which reads them when its bell rings. */
export type BrokerCommand =
  /** This leader is about to stop, and must write the consumer offsets that it has in memory. */
  | { kind: 'flushOffsets' }
  | { kind: 'drain' }
  | { kind: 'close' }
  /** No metric may have more series than `maxSeries`. */
  | { kind: 'metrics'; maxSeries: number }
  /** A name server lists these topics as ordered. */
  | { kind: 'orderTopics'; topics: readonly string[] }
  /** This replica has been without a leader for longer than an election takes. */
  | { kind: 'leaderless'; isLeaderless: boolean }
  | ThreadResponse
  | JournalCommand
  | TierReport
  | RepairReport

/** Network worker to main thread. */
export type NetworkNote =
  | { kind: 'listening'; port: number }
  | ForwarderNote
  | { kind: 'leftGroupAddress' }
  /** No client is left; the rings are still drained until the thread is stopped. */
  | { kind: 'drained' }
  | LogNote

/** Main thread to network worker. */
export type NetworkCommand =
  ClientPortCommand | { kind: 'leaveGroupAddress' } | { kind: 'close' } | { kind: 'end' }
