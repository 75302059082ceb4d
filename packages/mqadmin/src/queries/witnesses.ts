/** What a leader reports about its witnesses, which have no port for tools themselves. */

import type { ReplicaView } from '@ringledger/engine/membership-steps'
import type { BrokerStatus } from '@ringledger/protocol'

/** As any data replica reports them. */
export function witnessIdsIn(runtime: BrokerStatus | undefined): readonly string[] {
  return runtime?.optional('dLegerWitnesses') ?? []
}

/** Empty unless `runtime` is that of a leader with witnesses. */
export function witnessesIn(runtime: BrokerStatus | undefined): readonly ReplicaView[] {
  return runtime?.optional('raftWitnesses') ?? []
}

export function witnessState({ connected, votes, recovering, replicating }: ReplicaView): string {
  if (!connected) return 'down'
  if (!votes || recovering) return 'catching up'
  return replicating === false ? 'not replicating' : 'voting'
}
