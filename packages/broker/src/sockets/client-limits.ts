/**
 * Resource limits for clients. All memory limits follow from the budget. Connections leave enough
 * file descriptors for the store.
 */
import type { RemotingListenerOptions } from '@ringledger/network'
import { Share, type ThreadMemory } from '@ringledger/network/internal'
import { OWN_FILES } from '../shared/connection-capacity.ts'

type ClientLimits = Pick<
  RemotingListenerOptions,
  'ownFiles' | 'outboxMaxBytes' | 'backlogMaxBytes' | 'memory'
>

export function clientLimits(memory: ThreadMemory): ClientLimits {
  const shareBytes = memory.budget.capacityBytes(Share.RESPONSES)
  // Fetching stops well below both, so only responses that cannot be held back reach them.
  return {
    ownFiles: OWN_FILES,
    memory,
    outboxMaxBytes: shareBytes,
    backlogMaxBytes: 2 * shareBytes,
  }
}
