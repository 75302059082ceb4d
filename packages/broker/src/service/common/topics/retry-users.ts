/** The consumer groups that may use a retry topic, whose name can have several meanings. */
import { isRetryTopic, RETRY_TOPIC_PREFIX } from '@ringledger/protocol'
import type { StoreView } from '../context/store-view.ts'

interface Context {
  readonly store: StoreView
}

export interface RetryPair {
  readonly group: string
  readonly topic: string
}

/** The pairs that have this V1 name, whether they exist or not. */
export function pairsNamed(name: string): RetryPair[] {
  if (!isRetryTopic(name) || name.includes('+')) return []
  const joined = name.slice(RETRY_TOPIC_PREFIX.length)
  const pairs: RetryPair[] = []
  for (let at = joined.indexOf('_', 1); at > 0; at = joined.indexOf('_', at + 1)) {
    pairs.push({ group: joined.slice(0, at), topic: joined.slice(at + 1) })
  }
  return pairs
}

/** The existing consumer groups that may have retries in a topic of this name. */
export function usersOf({ store: { state } }: Context, name: string): string[] {
  const users = pairsNamed(name)
    .filter(({ group, topic }) => state.groups.has(group) && state.topics.has(topic))
    .map(({ group }) => group)
  const puller = name.slice(RETRY_TOPIC_PREFIX.length)
  return state.groups.has(puller) ? [...users, puller] : users
}

export function hasOtherUser(context: Context, name: string, group: string): boolean {
  return usersOf(context, name).some((user) => user !== group)
}
