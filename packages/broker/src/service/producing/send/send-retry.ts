/**
 * Two rules shared by sends and send-backs: a message goes to the dead-letter topic after too many
 * retries, and a message for a new topic waits until the topic is created.
 */
import {
  dlqTopicOf,
  groupOfRetryOrDlqTopic,
  ResponseCode,
  RocketMqVersion,
  TopicPerm,
} from '@ringledger/protocol'
import { defaultTopicConfig, type TopicConfig } from '@ringledger/store/state'
import type { Needs } from '../../common/context/context.ts'
import { changeError } from '../../common/context/failures.ts'
import { RequestError, type Response, type Ticket } from '../../common/context/request.ts'
import { appendFailure } from '../../common/messages/put-message.ts'
import {
  isTopicReady,
  prepareTopic,
  type RetryHistoryContext,
} from '../../common/topics/retry-history.ts'
import type { PendingSend } from './send-request.ts'

export interface Continuation {
  readonly ticket: Ticket
  /** The request's body; `proceed` gets a copy if the topic has to be created first. */
  readonly body: Buffer
  /** For a retry: the topic of its original. */
  readonly source?: string | undefined
  /** Called once the topic exists. Returns a response, or sends one later. */
  proceed(config: TopicConfig, body: Buffer): Response | undefined
  onError(error: unknown): Response
}

/** Calls `proceed` as soon as the topic exists, and responds with its result or error. */
export function withTopic(
  config: TopicConfig,
  bodyBytes: number,
  context: Needs<'respond' | 'memory'> & RetryHistoryContext,
  continuation: Continuation,
): void {
  if (isTopicReady(context, config, continuation.source)) {
    proceed(config, continuation.body, context, continuation)
    return
  }
  if (!context.memory.budget.defer(bodyBytes)) throw appendFailure('BUSY')
  const body = Buffer.from(continuation.body)
  const failure = prepareTopic(context, config, continuation.source, (outcome) => {
    context.memory.budget.releaseDeferred(bodyBytes)
    if (outcome === undefined) proceed(config, body, context, continuation)
    else context.respond(continuation.ticket, continuation.onError(changeError(outcome)))
  })
  if (failure === undefined) return
  context.memory.budget.releaseDeferred(bodyBytes)
  throw changeError(failure)
}

function proceed(
  config: TopicConfig,
  body: Buffer,
  context: Needs<'respond' | 'topics'>,
  continuation: Continuation,
): void {
  let response: Response | undefined
  try {
    response = continuation.proceed(context.topics.get(config.topicName) ?? config, body)
  } catch (error) {
    response = continuation.onError(error)
  }
  if (response !== undefined) context.respond(continuation.ticket, response)
}

/** The dead-letter topic, if the message may not go to its retry topic any more. */
export function deadLetterOf(
  retryTopic: string,
  { send, version }: PendingSend,
  context: Needs<'clock' | 'locks' | 'subscriptionGroups'>,
): TopicConfig | undefined {
  const group = groupOfRetryOrDlqTopic(retryTopic) ?? ''
  const config = context.subscriptionGroups.findOrCreate(group)
  if (config === undefined) {
    throw new RequestError(
      ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
      `subscription group not exist, ${group}`,
    )
  }
  // The field has this meaning since RocketMQ 3.4.9.
  const wanted = version >= RocketMqVersion.V3_4_9 ? (send.maxReconsumeTimes ?? -1) : -1
  const limit = wanted < 0 ? config.retryMaxTimes : wanted
  const consumesInOrder = context.locks.anyHeld(group, context.clock.monotonicMs())
  return send.reconsumeTimes > limit || consumesInOrder ? deadLetterTopic(group) : undefined
}

export function deadLetterTopic(group: string): TopicConfig {
  return defaultTopicConfig(dlqTopicOf(group), 1, TopicPerm.READ_WRITE)
}
