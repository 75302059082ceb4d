/**
 * DELETE_CONSUMER_OFFSETS: ends a consumer group's subscription to one topic, with its offsets,
 * open pops and POP retries. Invariants: a rejected request changes nothing; a repetition completes
 * one that a failover has interrupted.
 */

import {
  extBool,
  groupNameProblem,
  isRetryTopic,
  RequestCode,
  requireExt,
  retryTopicOf,
} from '@ringledger/protocol'
import type { StateRecord } from '@ringledger/store/state'
import type { AppendResult } from '../../../shared/core-port-api.ts'
import { applied, batchesOf } from '../../common/context/change-responses.ts'
import { invalid, SUCCESS } from '../../common/context/request.ts'
import { callback } from '../../common/context/sliced-requests.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import { boundTopicOf } from '../../common/topics/lite-names.ts'
import { popRetryTopicsOf } from '../../common/topics/pop-retry-topics.ts'
import { checkTopicName } from '../../common/topics/system-topics.ts'
import { refreshLag, topicLag } from '../backlog/consumer-lag.ts'
import { accountOf } from '../backlog/message-accounting.ts'
import { consumedTopics } from '../backlog/sources.ts'
import { requireKnownPops } from '../backlog/unconsumed.ts'
import type { AnyHandler, ConsumingContext, SlicedHandler } from '../context.ts'
import { FOR_OFFSET_DELETION } from '../groups/members/presence.ts'
import { ownRetryTopicDeletion } from './admin-consumer-group.ts'

/** With `dryRun`, it only checks and counts. */
const handleDeleteOffsets: SlicedHandler = function* ({ ext }, context) {
  const [group, topic] = [requireExt(ext, 'group'), requireExt(ext, 'topic')]
  const { scope } = context.role
  requireKnownPops(context, scope)
  const [consumed] = yield* consumedTopics(context, group, { topics: [topic] })
  const account = consumed && (yield* accountOf(context, group, consumed)).totals
  const retryTopics = popRetryTopicsOf(topic, group)
  const names = [
    ...new Set([topic, ...retryTopics, ...(consumed?.sources ?? []).map(({ name }) => name)]),
  ]
  requireKnownPops(context, scope)
  checkDeletion(group, topic, context)
  refreshLag(context)
  const hadOffsets = names.some((name) => context.offsets.hasAny(name, group))
  // Without any offset, the account has all messages of the topic.
  const lost = hadOffsets ? account : undefined
  const counts = {
    hadOffsets: String(hadOffsets),
    skipped: String(lost?.stranded.reduce((sum, one) => sum + one.messages, lost.waiting) ?? 0),
    isUpperBound: String(lost?.isUpperBound ?? false),
    pullRetries: String(topicLag(context, retryTopicOf(group), group).messages),
  }
  if (extBool(ext, 'dryRun', false)) return { ...SUCCESS, ext: counts }
  const deletionOf = (topics: string[]): StateRecord => ({ kind: 'deleteOffsets', group, topics })
  yield* applied(batchesOf(names), deletionOf, context)
  // Until the end of the pops has committed, the next leader would restore offsets from them.
  requireKnownPops(context, scope)
  const result = yield* callback<AppendResult>((done) => context.openWork().pop.sync(done))
  if (!result.ok) throw appendFailure(result.code)
  yield* applied(retryTopics, (name) => ownRetryTopicDeletion(name, group, context), context)
  return { ...SUCCESS, ext: counts }
}

/** @throws RequestError */
function checkDeletion(group: string, topic: string, context: ConsumingContext): void {
  checkTopicName(topic, context)
  const problem = problemOf(group, topic, context)
  if (problem !== undefined) throw invalid(problem)
}

function problemOf(group: string, topic: string, context: ConsumingContext): string | undefined {
  const { consumers, subscriptionGroups } = context
  const config = subscriptionGroups.get(group)
  if (isRetryTopic(topic)) {
    return `${topic} is a retry topic, and all of its retries would be repeated: name the topic that ${group} has consumed`
  }
  if (boundTopicOf(config) === topic) {
    return `${group} is bound to the lite topics of ${topic}: delete the consumer group instead`
  }
  const presence = consumers.of(group).presence(FOR_OFFSET_DELETION, topic)
  if (presence.state === 'running') {
    return presence.seenBy === 'heartbeat'
      ? `a running consumer of ${group} subscribes to ${topic}: stop it, or remove its subscription`
      : `a consumer of ${group} has polled ${topic} in the last ${FOR_OFFSET_DELETION.silentMs / 1_000} s: stop it, and wait that long`
  }
  const nameProblem = config === undefined ? groupNameProblem(group) : undefined
  return nameProblem ?? (presence.state === 'unknown' ? presence.reason : undefined)
}

export const OFFSET_DELETION_HANDLERS: ReadonlyMap<number, AnyHandler> = new Map([
  [RequestCode.DELETE_CONSUMER_OFFSETS, handleDeleteOffsets],
])
