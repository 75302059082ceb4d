/** A send or a send-back for a new topic waits until the topic is created. */
import type { TopicConfig } from '@ringledger/store/state'
import type { Needs } from '../context/context.ts'
import { changeError } from '../context/failures.ts'
import type { Response, Ticket } from '../context/request.ts'
import { isTopicReady, prepareTopic, type RetryHistoryContext } from '../topics/retry-history.ts'
import { appendFailure } from './put-message.ts'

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
