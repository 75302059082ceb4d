/**
 * The options of the Raft state machine. Time is counted in ticks, normally of 25 ms; the driver
 * decides their real length. Invariant: with a configuration that passed `checkConfig`, a leader
 * can always be elected and keep its leadership.
 */
import { LedgerError, type Random, witnessProblem } from '@ringledger/base'

/** The id of a replica, such as `n0`. */
export type NodeId = string

export interface RaftConfig {
  /** This node. */
  readonly selfId: NodeId
  /**
   * The other replicas; empty for a single replica. After a membership change, the log overrides
   * this.
   */
  readonly peerIds: readonly NodeId[]
  /**
   * This replica is waiting to be added to a running Raft group, and belongs to none until a leader
   * adds it. `peerIds` must be empty.
   */
  readonly joins?: boolean
  /** The witnesses among this replica and `peerIds`: see witness.ts. Default none. */
  readonly witnessIds?: readonly NodeId[]
  /**
   * The replicas' addresses, as host:port. A new replica gets them with the membership
   * configuration.
   */
  readonly addresses?: Readonly<Record<NodeId, string>>
  /** Returns numbers in [0, 1). Seeded in tests, so that a run can be repeated. */
  readonly random: Random
  /**
   * Nominal length of a tick in milliseconds, default 25. Used only to do some work about once a
   * second. If the driver ticks more slowly, failover takes longer by the same factor.
   */
  readonly tickMs?: number
  /**
   * A leader sends to each peer at least this often. Default 4 (100 ms). Too low: needless traffic.
   * At or above `electionTicksMin`: healthy leaders are replaced.
   */
  readonly heartbeatTicks?: number
  /**
   * The heartbeat interval while the driver is quiescent, see `Raft.restTicks`; at most a quarter
   * of `electionTicksMin`. Default `heartbeatTicks`, which is the minimum.
   */
  readonly quietHeartbeatTicks?: number
  /**
   * For this long after the last message of a leader, a follower neither campaigns nor grants
   * votes. Default 24 (600 ms). Too low: a pause of the leader (a long fsync, a garbage collection)
   * causes an election. Too high: it takes long to notice a frozen leader.
   */
  readonly electionTicksMin?: number
  /**
   * The upper bound of the random election timeout, and the time after which a leader steps down if
   * no majority responds. Default 36 (900 ms). Too close to the minimum: split votes.
   */
  readonly electionTicksMax?: number
  /** The shortest pause before a failed campaign is repeated. Default 2 (50 ms). */
  readonly retryTicksMin?: number
  /**
   * The longest pause before a failed campaign is repeated. Default 8 (200 ms). After four failures
   * it doubles each time, up to the election timeout.
   */
  readonly retryTicksMax?: number
  /**
   * The maximum unacknowledged bytes in flight to one peer. Default 8 MiB. The throughput to a peer
   * is at most this divided by (round trip + fsync): 400 MB/s with 8 MiB and 20 ms. Too high: a
   * peer with a stalled disk keeps that much in socket buffers. One batch may exceed the limit.
   */
  readonly maxInflightBytes?: number
  /**
   * The size of one Append. Default 1 MiB. Too high: reads wait behind a large frame. An entry
   * that is larger is sent alone.
   */
  readonly maxBatchBytes?: number
  /**
   * The replicas that should be the leader whenever they are healthy and caught up, in order of
   * preference. Default none. A failed transfer costs a pause of at most `electionTicksMin`, and
   * repeated transfers back off: see placement.ts.
   */
  readonly preferredLeaderIds?: readonly NodeId[]
  /** The same as `preferredLeaderIds` with one replica. */
  readonly preferredLeaderId?: NodeId
  /**
   * The maximum number of reads waiting for a confirmation round. Default 1024; further ones are
   * rejected immediately.
   */
  readonly maxPendingReads?: number
  /**
   * For this long, empty replicas bootstrap a Raft group only if all voters participate; afterwards
   * a majority is enough. Default 0. Infinity: always all. Too low: replicas that have lost their
   * disks bootstrap a second Raft group while the replica with the log is down.
   */
  readonly foundingWaitTicks?: number
  /**
   * One or two voters delay bootstrapping for this long after their start, so that a Raft group
   * that was scaled out from them can connect first. Default 0.
   */
  readonly foundingListenTicks?: number
  /**
   * A leadership transfer accepts entries for this long after its start, so that the driver can
   * finish the requests that it has already taken. Default 0.
   */
  readonly transferGraceTicks?: number
}

/** The configuration with all defaults filled in. */
export interface CheckedConfig extends Required<Omit<RaftConfig, 'preferredLeaderId'>> {
  readonly isWitness: boolean
  readonly ticksPerSecond: number
}

function reject(reason: string): never {
  throw new LedgerError('BAD_CONFIG', `raft: ${reason}`)
}

function requireWhole(name: string, value: number, low: number): void {
  if (!Number.isSafeInteger(value) || value < low) {
    reject(`${name} must be an integer of at least ${low}, not ${value}`)
  }
}

/** Fills in defaults. Throws LedgerError BAD_CONFIG for values that cannot work together. */
export function checkConfig(config: RaftConfig): CheckedConfig {
  const tickMs = config.tickMs ?? 25
  const { heartbeatTicks = 4, witnessIds = [], preferredLeaderId } = config
  const { preferredLeaderIds = preferredLeaderId === undefined ? [] : [preferredLeaderId] } = config
  const ticksPerSecond = Math.max(1, Math.round(1000 / tickMs))
  const checked: CheckedConfig = {
    selfId: config.selfId,
    peerIds: [...config.peerIds],
    joins: config.joins ?? false,
    witnessIds,
    isWitness: witnessIds.includes(config.selfId),
    addresses: config.addresses ?? {},
    random: config.random,
    tickMs,
    heartbeatTicks,
    quietHeartbeatTicks: config.quietHeartbeatTicks ?? heartbeatTicks,
    electionTicksMin: config.electionTicksMin ?? 24,
    electionTicksMax: config.electionTicksMax ?? 36,
    retryTicksMin: config.retryTicksMin ?? 2,
    retryTicksMax: config.retryTicksMax ?? 8,
    maxInflightBytes: config.maxInflightBytes ?? 8 * 1024 * 1024,
    maxBatchBytes: config.maxBatchBytes ?? 1024 * 1024,
    preferredLeaderIds,
    maxPendingReads: config.maxPendingReads ?? 1024,
    foundingWaitTicks: config.foundingWaitTicks ?? 0,
    foundingListenTicks: config.foundingListenTicks ?? 0,
    transferGraceTicks: config.transferGraceTicks ?? 0,
    ticksPerSecond,
  }
  requireUsable(checked)
  return checked
}

function requireUsable(config: CheckedConfig): void {
  if (config.selfId === '') reject('selfId must not be empty')
  const members = new Set([config.selfId, ...config.peerIds])
  if (members.size !== config.peerIds.length + 1) {
    reject('peerIds must be distinct and must not contain selfId')
  }
  if (config.joins && config.peerIds.length > 0)
    reject('peerIds must be empty for a joining replica')
  if (!(config.tickMs > 0)) reject(`tickMs must be positive, not ${config.tickMs}`)
  requireWhole('heartbeatTicks', config.heartbeatTicks, 1)
  requireWhole('quietHeartbeatTicks', config.quietHeartbeatTicks, 1)
  requireWhole('electionTicksMin', config.electionTicksMin, 2)
  requireWhole('electionTicksMax', config.electionTicksMax, 3)
  requireWhole('retryTicksMin', config.retryTicksMin, 1)
  requireWhole('retryTicksMax', config.retryTicksMax, 2)
  requireWhole('maxBatchBytes', config.maxBatchBytes, 1)
  requireWhole('maxInflightBytes', config.maxInflightBytes, 1)
  requireWhole('maxPendingReads', config.maxPendingReads, 1)
  requireWhole('foundingListenTicks', config.foundingListenTicks, 0)
  requireWhole('transferGraceTicks', config.transferGraceTicks, 0)
  if (!(config.foundingWaitTicks >= 0)) reject('foundingWaitTicks must not be negative')
  if (config.electionTicksMin < 2 * config.heartbeatTicks) {
    reject(
      'electionTicksMin must be at least twice heartbeatTicks: one lost heartbeat must not start an election',
    )
  }
  if (config.electionTicksMax <= config.electionTicksMin) {
    reject('electionTicksMax must exceed electionTicksMin: equal timeouts split votes forever')
  }
  if (config.retryTicksMax <= config.retryTicksMin) {
    reject('retryTicksMax must exceed retryTicksMin')
  }
  if (config.retryTicksMax > config.electionTicksMax) {
    reject('retryTicksMax must not exceed electionTicksMax')
  }
  if (config.maxInflightBytes < config.maxBatchBytes) {
    reject('maxInflightBytes must hold at least one batch (maxBatchBytes)')
  }
  if (config.joins) return
  requireSafeWitnesses(config, members)
  for (const id of config.preferredLeaderIds) {
    if (!members.has(id)) reject(`preferredLeaderId ${id} is not a replica of the Raft group`)
  }
}

function requireSafeWitnesses(config: CheckedConfig, members: ReadonlySet<NodeId>): void {
  const stranger = config.witnessIds.find((id) => !members.has(id))
  if (stranger !== undefined) reject(`the witness ${stranger} is not a replica of the Raft group`)
  const problem = witnessProblem(members.size, new Set(config.witnessIds).size)
  if (problem !== '') reject(problem)
}
