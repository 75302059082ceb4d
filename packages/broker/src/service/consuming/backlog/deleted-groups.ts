/**
 * A deletion keeps a consumer group's offsets unless it is told otherwise, for a later consumer
 * group of that name. Invariant: no report that lists consumer groups derives lag from them.
 */
import { isSystemGroup, LIGHT_TOPIC_PREFIX } from '@ringledger/protocol'
import type { Needs } from '../context.ts'

/** The consumer groups of the broker itself and of light queues never have a configuration. */
export function isDeletedGroup({ store }: Needs<'store'>, group: string): boolean {
  if (store.state.groups.has(group)) return false
  return !isSystemGroup(group) && !group.startsWith(LIGHT_TOPIC_PREFIX)
}
