/**
 * Maps the calls of a broadcasting consumer group to their client's reader. Invariant: a reader's
 * name stays inside the broker, so renewals and forwarded calls name the consumer group.
 */
import { broadcastsToReaders } from '@ringledger/protocol'
import { changeError } from '../common/context/failures.ts'
import { RequestError } from '../common/context/request.ts'
import { appendFailure } from '../common/messages/put-message.ts'
import { type ConsumerGroupHeartbeat, readerOf } from '../consuming/api.ts'
import type { GrpcCall } from './grpc-call.ts'

/** The name under which the client has its offsets and messages. Call it after authorization. */
export function consumingNameOf(call: GrpcCall, group: string): string {
  if (!broadcastsToReaders(call.context.subscriptionGroups.get(group))) return group
  const reader = readerOf(group, call.clientKey)
  call.operations.readers.leading?.touch(reader)
  return reader
}

/** Continues once the reader has offsets in the topic. @throws RequestError */
export function withOffsets(call: GrpcCall, reader: string, topic: string, next: () => void): void {
  const readers = call.operations.readers.leading
  if (readers === undefined) throw appendFailure('NOT_LEADER')
  const config = call.context.topics.get(topic)
  // The pop reports a missing topic.
  if (config === undefined) next()
  else {
    readers.attend(reader, call.clientId, config, (failure) => {
      if (failure === undefined) call.attempt(next)
      else call.fail(changeError(failure))
    })
  }
}

/** A client that is connected to the leader then misses nothing before its first receive. */
export function attendTopics(
  call: GrpcCall,
  { name, subscriptions }: ConsumerGroupHeartbeat,
): void {
  const reader = consumingNameOf(call, name)
  for (const { topic } of reader === name ? [] : (subscriptions ?? [])) {
    const config = call.context.topics.get(topic)
    try {
      if (config) call.operations.readers.leading?.attend(reader, call.clientId, config, () => {})
    } catch (error) {
      // Its receives report a limit, and are repeated. A rejected client would fail to start.
      if (!(error instanceof RequestError)) throw error
    }
  }
}
