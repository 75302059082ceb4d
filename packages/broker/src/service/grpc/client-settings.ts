/**
 * The settings that a gRPC client negotiates with its broker at startup. Invariant: they depend
 * only on the request and the configuration, so every replica returns the same, including a new
 * leader that has never seen the client.
 */

import { orderLevelOf, retryBackoffOf } from '@ringledger/protocol/internal'
import { type ConsumerGroupConfig, defaultConsumerGroupConfig } from '@ringledger/store/state'
import type { Proto, ProtoDraft } from '../../shared/grpc/schema.ts'
import { boundTopicOf } from '../common/topics/lite-names.ts'
import { MAX_MESSAGES_PER_POP } from '../consuming/door.ts'
import type { GrpcCall } from './grpc-call.ts'

const PRODUCER_POLICY = {
  maxAttempts: 3,
  exponentialBackoff: { initial: 10, max: 1_000, multiplier: 2 },
}
const LONG_POLL_MS = 20_000
/** Node.js clients cannot receive a body that is as large as their response size limit. */
const NODE_JS_HEADROOM_BYTES = 64 * 1_024
/** The language name that the Node.js client reports. */
export const NODE_JS = 'HTTP'
/** RocketMQ's limits for the lite topics of a client, and for their names. */
const LITE_TOPICS = 2_000
const LITE_NAME_LENGTH = 64
const ENDLESS_ATTEMPTS = 2 ** 31 - 1

/** The client's settings, completed by the broker. */
export function agreedSettings(
  settings: Proto<'Settings'>,
  { context, request }: GrpcCall,
): ProtoDraft<'Settings'> {
  const { subscription } = settings
  const common = { ...settings, metric: { on: false } }
  if (subscription === undefined) {
    const headroomBytes = request.ext.language === NODE_JS ? NODE_JS_HEADROOM_BYTES : 0
    const maxBodySize = context.settings.maxMessageSize - headroomBytes
    const publishing = { ...settings.publishing, maxBodySize, validateMessageType: true }
    return { ...common, publishing, backoffPolicy: PRODUCER_POLICY }
  }
  const { name } = subscription.group
  const config = context.subscriptionGroups.get(name) ?? defaultConsumerGroupConfig(name)
  const liteSubscriptionQuota = Number(config.attributes['lite.sub.client.quota'] ?? LITE_TOPICS)
  const lite = { liteSubscriptionQuota, maxLiteTopicSize: LITE_NAME_LENGTH }
  return {
    ...common,
    publishing: undefined,
    subscription: {
      ...subscription,
      ...(boundTopicOf(config) === undefined ? {} : lite),
      // In key order the broker alone keeps the order, and the client runs a batch concurrently.
      fifo: orderLevelOf(config) === 'queue',
      receiveBatchSize: MAX_MESSAGES_PER_POP,
      longPollingTimeout: LONG_POLL_MS,
    },
    backoffPolicy: retryPolicyOf(config, context.delayLevelsMs),
  }
}

function retryPolicyOf(
  { retryMaxTimes, groupRetryPolicy }: ConsumerGroupConfig,
  delayLevelsMs: readonly number[],
): ProtoDraft<'RetryPolicy'> {
  const maxAttempts = retryMaxTimes < 0 ? ENDLESS_ATTEMPTS : retryMaxTimes + 1
  const backoff = retryBackoffOf(groupRetryPolicy)
  if (backoff.kind === 'exponential') {
    const { initialMs: initial, maxMs: max, multiplier } = backoff
    return { maxAttempts, exponentialBackoff: { initial, max, multiplier } }
  }
  const next = backoff.kind === 'listed' ? backoff.delaysMs : delayLevelsMs
  return { maxAttempts, customizedBackoff: { next } }
}
