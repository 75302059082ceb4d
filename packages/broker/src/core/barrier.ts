/** The first entry of a term. Every broker reads it as a state record, also that of a witness. */
import type { Clock, ReplicaIdentity } from '@ringledger/base'
import type { LedgerCoreHooks } from '@ringledger/engine/internal'
import { patchMessage } from '@ringledger/protocol'
import { isWitness, type NodeSettings } from '@ringledger/settings'
import { encodeStateMessage, restoredGroupOf } from '@ringledger/store/state'
import { ownAddress, ownHost } from '../shared/addresses/own-host.ts'

export function barrierHooks(
  settings: NodeSettings,
  clock: Clock,
  identityOf: () => ReplicaIdentity | undefined,
): Pick<LedgerCoreHooks, 'barrier' | 'patchBarrier'> {
  const storeHost = ownHost(settings)
  const nodeId = settings.dLegerSelfId
  return {
    barrier: (term, mayLackCommits) => {
      // Followers forward requests to this address.
      const place = isWitness(settings) ? {} : { address: ownAddress(settings) }
      const nowMs = clock.wallMs()
      const identity = identityOf()
      const origin = identity?.restored && { restored: restoredGroupOf(identity.groupId, nowMs) }
      const loss = mayLackCommits && { powerLossAtMs: nowMs }
      const record = { kind: 'barrier', term, nodeId, ...place, ...origin, ...loss } as const
      return encodeStateMessage(record, storeHost, nowMs)
    },
    patchBarrier: (view, offset, physicalOffset) => {
      patchMessage(view, offset, 0, physicalOffset, clock.wallMs())
    },
  }
}
