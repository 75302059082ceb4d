/** Derives the Raft log's settings from the broker's. */

import { randomUUID } from 'node:crypto'
import { isLoopbackHost } from '@ringledger/base'
import { addressesOf, type LedgerSettings } from '@ringledger/engine/settings'
import { isWitness, type NodeSettings } from '@ringledger/settings'

/** Enough for everything in an entry except the message's body: header, fields and properties. */
const ENTRY_EXTRA_BYTES = 128 * 1024

/** Each heartbeat wakes every replica of an idle broker group. */
const QUIET_HEARTBEAT_MS = 100
/**
 * New requests wait in their sockets during a transfer, but those that the broker thread already
 * has would fail. Few clients repeat an acknowledgement, which may wait 20 ms for its round.
 */
const TRANSFER_GRACE_MS = 25
/** Longer than a restart of a replica usually takes. */
const WAIT_FOR_EXCUSED_MS = 7_000

/**
 * A single replica may be configured with a loopback address, which replicas that join later could
 * not reach.
 */
function membersOf({ peers, brokerIP1 }: NodeSettings): NodeSettings['peers'] {
  const [only] = peers
  if (only === undefined || peers.length > 1 || !isLoopbackHost(only.host)) return peers
  return [{ ...only, host: brokerIP1 }]
}

/** With `oldCommitLogWithout`, the operator has decided to start without some replicas. */
function foundingWaitMsOf({ foundingWaitMs, oldCommitLogWithoutIds }: NodeSettings): number {
  if (foundingWaitMs >= 0) return foundingWaitMs
  return oldCommitLogWithoutIds.length > 0 ? WAIT_FOR_EXCUSED_MS : Number.POSITIVE_INFINITY
}

function secretsOf({
  access,
  development,
  allowReplicasWithoutSecret,
}: NodeSettings): LedgerSettings['secrets'] {
  // No replica ever joins a development broker.
  if (development !== undefined) return { accepted: [randomUUID()], isOptional: false }
  if (access?.innerCredentials === undefined) return undefined
  const alternates = access.alternateCredentials ? [access.alternateCredentials.secretKey] : []
  return {
    accepted: [access.innerCredentials.secretKey, ...alternates],
    isOptional: allowReplicasWithoutSecret,
  }
}

export function maxEntryBytesOf({ maxMessageSize }: NodeSettings): number {
  return maxMessageSize + ENTRY_EXTRA_BYTES
}

export function ledgerSettingsOf(settings: NodeSettings): LedgerSettings {
  return {
    group: settings.dLegerGroup,
    selfId: settings.dLegerSelfId,
    members: membersOf(settings),
    ...(settings.joinsGroup ? { joins: true } : {}),
    foundingWaitMs: foundingWaitMsOf(settings),
    bindAddress: settings.bindAddress,
    ...(settings.tls?.peers !== undefined && { tls: settings.tls.peers }),
    secrets: secretsOf(settings),
    preferredLeaderIds: settings.preferredLeaderIds,
    electionTimeoutMs: settings.electionTimeoutMs,
    heartbeatIntervalMs: settings.heartbeatIntervalMs,
    quietHeartbeatIntervalMs: QUIET_HEARTBEAT_MS,
    transferGraceMs: TRANSFER_GRACE_MS,
    store: {
      rootDirectory: settings.storePathRootDir,
      selfId: settings.dLegerSelfId,
      ...(isWitness(settings) && { isWitness: true }),
      members: addressesOf(membersOf(settings)),
      dataDirectory: settings.storePathDLedgerCommitLog,
      segmentBytes: settings.mappedFileSizeCommitLog,
      fullAboveRatio: settings.diskSpaceWarningLevelRatio / 100,
      fullUntilRatio: settings.diskSpaceCleanForciblyRatio / 100,
      minimumFreeBytes: settings.minimumFreeDiskBytes,
      usesReserve: true,
      scrubBytesPerSecond: settings.scrubBytesPerSecond,
      directWrites: settings.directLogWrites,
      asyncFlush: settings.flushDiskType === 'ASYNC_FLUSH',
    },
    segmentBytes: settings.mappedFileSizeCommitLog,
    syncBeforeAck: settings.flushDiskType === 'SYNC_FLUSH',
    arenaBytes: settings.logArenaSizeBytes,
    maxEntryBytes: maxEntryBytesOf(settings),
  }
}
