/** The lite topics of a parent topic, and the consumer groups that read them. */

import type { QueueView } from '../../common/context/store-view.ts'
import { namesIn, takesWholeParent } from '../../common/topics/lite-names.ts'
import type { Needs } from '../context.ts'

/** The lite topics that have messages. */
export function queuesBelow(parent: string, { store }: Needs<'store'>): QueueView[] {
  const queues: QueueView[] = []
  store.queues.forEachEnd((topic, queueId, maxOffset) => {
    if (maxOffset > 0 && namesIn(topic)?.parent === parent)
      queues.push(store.queues.obtain(topic, queueId))
  })
  return queues
}

/** `name`: the queue of a lite topic, whose parent the consumer group is bound to. */
export function isSubscribedTo(
  { consumers, store }: Needs<'consumers' | 'store'>,
  group: string,
  name: string,
): boolean {
  if (takesWholeParent(store.state.groups.get(group))) return true
  return consumers.groupsOfLiteTopic(name).includes(group)
}
