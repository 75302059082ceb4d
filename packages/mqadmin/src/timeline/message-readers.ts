/** Message tracking: a message with its timeline, and RocketMQ's summary for each consumer group. */
import type { GroupOutcome } from '@ringledger/protocol'
import { isDlqTopic } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import type { Section } from '../client/view.ts'
import { type MessageFacts, messageFields } from '../queries/messages.ts'
import { type Timeline, timelineOf } from './merged-timeline.ts'
import { timelineSections } from './timeline-view.ts'

/** The names are those of RocketMQ's `TrackType`, except for the last four. */
type ReadState =
  | 'CONSUMED'
  | 'CONSUMED_BUT_FILTERED'
  | 'NOT_CONSUME_YET'
  | 'NOT_ONLINE'
  | 'PULL'
  | 'UNKNOWN'
  | 'DEAD_LETTERED'
  | 'DISCARDED'
  | 'EXPIRED'
  | 'PURGED'

interface Reader {
  readonly group: string
  readonly state: ReadState
}

export type TrackedMessage = MessageFacts & {
  readonly readers: readonly Reader[]
  readonly timeline: Timeline
}

export async function tracked(admin: Admin, message: MessageFacts): Promise<TrackedMessage> {
  const timeline = await timelineOf(admin, message)
  // A dead letter's timeline is that of its original, but its readers are those of its own queue.
  const isElsewhere = isDlqTopic(message.topic) && timeline.topic !== message.topic
  const { groups } = isElsewhere
    ? await timelineOf(admin, message, { topic: message.topic })
    : timeline
  const readers = groups.map((outcome) => ({ group: outcome.group, state: stateOf(outcome) }))
  return { ...message, readers, timeline }
}

function stateOf({ status, consumeType }: GroupOutcome): ReadState {
  switch (status) {
    case 'ACKNOWLEDGED':
    case 'CONSUMED':
      return 'CONSUMED'
    case 'FILTERED':
      return 'CONSUMED_BUT_FILTERED'
    case 'IN_FLIGHT':
    case 'RETRY_PENDING':
      return 'NOT_CONSUME_YET'
    case 'WAITING':
      if (consumeType === undefined) return 'NOT_ONLINE'
      return consumeType === 'CONSUME_ACTIVELY' ? 'PULL' : 'NOT_CONSUME_YET'
    default:
      return status
  }
}

/** All fields of a message, followed by its timeline. */
export function trackedSections(message: TrackedMessage): Section[] {
  return timelineSections(message.timeline, messageFields(message))
}
