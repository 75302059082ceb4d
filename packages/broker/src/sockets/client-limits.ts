/**
 * Resource limits for clients. All memory limits follow from the budget. Connections leave enough
 * file descriptors for the store.
 */
import type { RemotingListenerOptions } from '@ringledger/network'
import { Share, type ThreadMemory } from '@ringledger/network'
import type { NodeSettings } from '@ringledger/settings'
import { FileBudget } from '../shared/file-budget.ts'

type ClientLimits = Pick<
  RemotingListenerOptions,
  'files' | 'outboxMaxBytes' | 'backlogMaxBytes' | 'memory'
>

export function clientLimits(settings: NodeSettings, memory: ThreadMemory): ClientLimits {
  const shareBytes = memory.budget.capacityBytes(Share.RESPONSES)
  // Fetching stops well below both, so only responses that cannot be held back reach them.
  return {
    files: FileBudget.of(settings),
    memory,
    outboxMaxBytes: shareBytes,
    backlogMaxBytes: 2 * shareBytes,
  }
}
