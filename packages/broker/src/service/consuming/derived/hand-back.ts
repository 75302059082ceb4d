/**
 * Decides what becomes of the messages that a closed lane has left. Invariant: a message that the
 * baseline subscribes to waits in the lane until the baseline has a recipient for it.
 */

import type { MessageView } from '@ringledger/protocol'
import { PropertyName } from '@ringledger/protocol'
import { deadLetterTarget } from '../../common/retries/retry-writer.ts'
import { poppedTopicOf } from '../../common/topics/pop-retry-topics.ts'
import {
  type HandBackContext,
  type Obstacle,
  type Recipient,
  recipientOf,
} from '../groups/lane-recipient.ts'
import type { Convert } from '../pop/redelivery/moves.ts'

/** `topic`: the one of all messages in the queue; undefined for the lane's pull retry topic. */
export function handBackOf(
  context: HandBackContext,
  lane: string,
  baseline: string,
  topic: string | undefined,
): Convert {
  const recipients = new Map<string, Recipient | Obstacle>()
  return (message: MessageView) => {
    const failedTopic = topic ?? message.properties.get(PropertyName.RETRY_TOPIC) ?? message.topic
    const source = poppedTopicOf(failedTopic, lane)
    const recipient = recipients.get(source) ?? recipientOf(context, baseline, source)
    recipients.set(source, recipient)
    if (typeof recipient !== 'string') {
      const { selector, target, cause } = recipient
      return selector.matches(message.bytes, 0) ? [target, cause] : 'skip'
    }
    // It would hold up the retries of other topics for good.
    const isOnlyOfLane = recipient === 'NOT_SUBSCRIBED' && !context.offsets.hasAny(source, baseline)
    if (topic !== undefined || !isOnlyOfLane) return 'wait'
    return [deadLetterTarget(lane), { reason: 'movedDead', failedTopic }]
  }
}
