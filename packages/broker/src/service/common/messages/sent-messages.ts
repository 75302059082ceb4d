/** The store lookups with which `Deduplicator` finds previously sent messages. */
import { PropertyName, type StoredMessage, SystemTopic } from '@ringledger/protocol'
import { messagesWithKey } from '@ringledger/store'
import { doneOffsetOfMark } from '@ringledger/store/state'
import type { DeduplicatorDependencies, MessageKey } from './deduplicator.ts'
import { appendFailure } from './put-message.ts'
import { isDiscarded } from './real-queue.ts'
import type { ReplayContext } from './replay.ts'
import { StoredKeys } from './stored-keys.ts'

/** System topics in which delayed messages wait until they are due. */
const WAITING_TOPICS: readonly string[] = [SystemTopic.SCHEDULE, SystemTopic.TIMER]

export function sentMessages(
  context: ReplayContext & Pick<DeduplicatorDependencies, 'role'>,
  onEarlierKnown: DeduplicatorDependencies['onEarlierKnown'],
): DeduplicatorDependencies {
  return {
    store: context.store,
    role: context.role,
    readEarlier: () => new StoredKeys(context),
    onEarlierKnown,
    find: ({ topic, key, isDelayed, sinceMs, repeats }: MessageKey): StoredMessage | undefined => {
      if (sinceMs !== undefined) {
        // A message is stored only when the earlier ones with its id have become too old.
        const property = PropertyName.DEDUPLICATION_ID
        const [newest] = messagesWithKey(context, topic, key, property, sinceMs)
        return newest && repeats(newest) ? newest : undefined
      }
      for (const storedTopic of isDelayed ? [...WAITING_TOPICS, topic] : [topic]) {
        // The oldest, so that every response names the same offset when batches overlap.
        let oldest: StoredMessage | undefined
        for (const message of messagesWithKey(context, storedTopic, key)) {
          // The older ones are cancelled, and may be sent again, or delivered, and found below.
          if (isEffectiveRecall(message, `${topic}+${key}`)) break
          const realTopic = message.properties.get(PropertyName.REAL_TOPIC)
          const isWaiting = realTopic === topic && !isDiscarded(message, context)
          if ((storedTopic === topic || isWaiting) && repeats(message)) oldest = message
        }
        if (oldest !== undefined) return oldest
      }
      return undefined
    },
    rejection: () => appendFailure('BUSY'),
  }
}

/** Whether it has cancelled a timer message with this `<topic>+<unique key>`. */
export function isEffectiveRecall(message: StoredMessage, name: string): boolean {
  return (
    message.topic === SystemTopic.TIMER &&
    message.properties.get(PropertyName.TIMER_DEL_UNIQKEY) === name &&
    doneOffsetOfMark(message.preparedTransactionOffset) >= 0
  )
}
