/** Builds the Raft state machine from a ledger's settings and its recovered store. */
import type { Random } from '@ringledger/base'
import { Raft, type RecoveredLog } from '@ringledger/consensus'
import { type Recovered, soundPositionOf } from '@ringledger/io/readers'
import { DEFAULT_FOUNDING_WAIT_MS, type LedgerSettings } from '../shared/settings.ts'

/** The interval of Raft's clock ticks. */
export const TICK_MS = 25
const MAX_BATCH_BYTES = 1024 * 1024
const MAX_INFLIGHT_BYTES = 8 * 1024 * 1024
/** The replicas of an existing Raft group dial a missing one at least once a second. */
const FOUNDING_LISTEN_MS = 1_250

export function makeRaft(
  settings: LedgerSettings,
  recovered: Recovered,
  arenaBytes: number,
  random: Random,
): Raft {
  const { selfId, members, preferredLeaderId, electionTimeoutMs, heartbeatIntervalMs } = settings
  const { quietHeartbeatIntervalMs = heartbeatIntervalMs } = settings
  const { foundingWaitMs = DEFAULT_FOUNDING_WAIT_MS } = settings
  const { transferGraceMs } = settings
  // Without a peer port, no existing Raft group can connect.
  const listenMs = members.length === 0 ? 0 : Math.min(foundingWaitMs, FOUNDING_LISTEN_MS)
  const addresses = members.map(({ id, host, port }) => [id, `${host}:${port}`] as const)
  const electionTicksMin = Math.max(8, Math.round(electionTimeoutMs / TICK_MS))
  return new Raft(
    {
      selfId,
      peerIds:
        settings.joins === true
          ? []
          : members.map((member) => member.id).filter((id) => id !== selfId),
      addresses: Object.fromEntries(addresses),
      witnessIds: members.filter(({ witness }) => witness).map(({ id }) => id),
      joins: settings.joins === true,
      random,
      tickMs: TICK_MS,
      heartbeatTicks: Math.max(1, Math.round(heartbeatIntervalMs / TICK_MS)),
      quietHeartbeatTicks: Math.max(1, Math.round(quietHeartbeatIntervalMs / TICK_MS)),
      foundingWaitTicks: Math.ceil(foundingWaitMs / TICK_MS),
      foundingListenTicks: Math.ceil(listenMs / TICK_MS),
      // The first tick can come at once.
      transferGraceTicks: transferGraceMs ? Math.ceil(transferGraceMs / TICK_MS) + 1 : 0,
      electionTicksMin,
      electionTicksMax: Math.ceil(electionTicksMin * 1.5),
      // A follower's arena must hold what is in flight to it plus what its disk has not written
      // yet.
      maxBatchBytes: Math.min(MAX_BATCH_BYTES, arenaBytes / 16),
      maxInflightBytes: Math.min(MAX_INFLIGHT_BYTES, arenaBytes / 4),
      ...(preferredLeaderId === undefined ? {} : { preferredLeaderId }),
      ...(settings.preferredLeaderIds && { preferredLeaderIds: settings.preferredLeaderIds }),
    },
    recovered.hardState,
    {
      ...recovered.tail,
      commitPosition: recovered.committedPosition,
      derivedPosition: recovered.derivedPosition ?? 0,
      ...healingOf(recovered),
      ...(recovered.identity === undefined ? {} : { identity: recovered.identity }),
    },
  )
}

export function healingOf(recovered: Recovered): Pick<RecoveredLog, 'healing'> {
  const { holes, lost, hardState } = recovered
  if (holes.length === 0 && lost === undefined) return {}
  const { untilPosition, term } = lost ?? { untilPosition: 0, term: hardState.term }
  return { healing: { soundPosition: soundPositionOf(recovered.holes), untilPosition, term } }
}
