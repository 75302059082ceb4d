/**
 * The settings that a gRPC client negotiates with its broker at startup. Invariant: they depend
 * only on the request and the configuration, so every replica returns the same, including a new
 * leader that has never seen the client.
 */

import type { Proto, ProtoDraft } from '@ringledger/grpc'
import { orderLevelOf } from '@ringledger/protocol'
import { defaultConsumerGroupConfig } from '@ringledger/store/state'
import { needsWorkaround } from '../../shared/client-workarounds.ts'
import { boundTopicOf } from '../common/topics/lite-names.ts'
import { MAX_MESSAGES_PER_POP } from '../consuming/api.ts'
import type { GrpcCall } from './grpc-call.ts'
import { consumerPolicy, producerPolicy } from './retry-policy.ts'

const LONG_POLL_MS = 20_000
/** The default of gRPC's clients. A `maxMessageSize` well below it needs no headroom. */
const RESPONSE_LIMIT_BYTES = 4 * 1_024 * 1_024
/** For what a response has beside the body. */
const HEADROOM_BYTES = 64 * 1_024
/** RocketMQ's limits for the lite topics of a client, and for their names. */
const LITE_TOPICS = 2_000
const LITE_NAME_LENGTH = 64

/** The client's settings, completed by the broker. */
export function agreedSettings(
  settings: Proto<'Settings'>,
  call: GrpcCall,
): ProtoDraft<'Settings'> {
  const { context, request } = call
  const { subscription } = settings
  const common = { ...settings, metric: { on: false } }
  if (subscription === undefined) {
    const headroomBytes = needsWorkaround(request.ext, 'lowerBodyLimit') ? HEADROOM_BYTES : 0
    const { maxMessageSize } = context.settings
    const receivableBytes = Math.max(maxMessageSize, RESPONSE_LIMIT_BYTES) - headroomBytes
    const maxBodySize = Math.min(maxMessageSize, receivableBytes)
    const publishing = { ...settings.publishing, maxBodySize, validateMessageType: true }
    return { ...common, publishing, backoffPolicy: producerPolicy(call) }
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
    backoffPolicy: consumerPolicy(config, call),
  }
}
