/** Builds the message to the main thread with the topics to register at the name servers. */

import { TopicPerm } from '@ringledger/protocol'
import { type ReplicatedState, withoutRemovedRanges } from '@ringledger/store/state'
import type { BrokerNote } from '../../../shared/wiring.ts'

/** The broker's read and write permission masks that of every topic. */
export function topicsNote(
  state: Pick<ReplicatedState, 'topics' | 'topicsVersion'>,
  brokerPermission: number,
  names: ReadonlySet<string>,
): BrokerNote {
  const restricted = (brokerPermission & TopicPerm.READ_WRITE) !== TopicPerm.READ_WRITE
  const changed = new Map<string, string>()
  for (const name of names) {
    const config = state.topics.get(name)
    if (config === undefined) changed.set(name, '')
    else {
      const perm = restricted ? config.perm & brokerPermission : config.perm
      const attributes = withoutRemovedRanges(config.attributes)
      changed.set(name, JSON.stringify({ ...config, perm, attributes }))
    }
  }
  const { counter, timestamp } = state.topicsVersion
  return { kind: 'topics', counter, timestampMs: timestamp, changed }
}
