/**
 * Message properties that make a send act outside of its topic. Owns the rule that the sender needs
 * `Pub` wherever its message has an effect. The fast path leaves all such properties to the broker
 * thread (`hot-path/assembly/properties.ts`), so a grant for the topic never covers them.
 */
import { isRetryTopic, PropertyName } from '@ringledger/protocol'
import { authorize, type RequestOrigin, topicNeed } from '../../common/context/authorize.ts'
import { isLightTopic } from '../../common/topics/light-topics.ts'
import { namesIn } from '../../common/topics/lite-names.ts'
import type { Needs } from '../context.ts'
import { recallTargetOf } from '../timers/timer-recalls.ts'
import type { PendingSend } from './send-request.ts'

/** @throws RequestError when the sender lacks a permission */
export function authorizeProperties(
  request: RequestOrigin,
  { send, properties }: PendingSend,
  context: Needs<'access'>,
): void {
  if (context.access === undefined) return
  const demand = (topic: string): void => authorize(request, topicNeed(topic, ['Pub']), context)
  const recalled = properties.get(PropertyName.TIMER_DEL_UNIQKEY)
  if (recalled !== undefined) demand(recallTargetOf(recalled).topic)
  // A consumer's retry keeps the producer's properties, but enters no light queue.
  if (isRetryTopic(send.topic)) return
  for (const name of properties.get(PropertyName.INNER_MULTI_DISPATCH)?.split(',') ?? []) {
    if (isLightTopic(name)) demand(namesIn(name)?.parent ?? name)
  }
}
