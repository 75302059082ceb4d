/**
 * Normalizes topic and consumer group configurations from clients, which may send numbers as
 * strings and the like. Invariant: the log gets only the canonical form, which every release can
 * read.
 */
import { isDeepStrictEqual } from 'node:util'
import {
  asJsonObject,
  booleanMember,
  choiceMember,
  type JsonObject,
  memberOf,
  numberMember,
  optionalTextMember,
} from '@ringledger/protocol'
import {
  type ConsumerGroupConfig,
  defaultConsumerGroupConfig,
  defaultTopicConfig,
  readConsumerGroupConfig,
  readTopicConfig,
  type TopicConfig,
} from './configs.ts'

/** Both in the order of Apache's enums. */
const FILTER_TYPES = ['SINGLE_TAG', 'MULTI_TAG'] as const
const RETRY_POLICIES = ['EXPONENTIAL', 'CUSTOMIZED'] as const

/** Returns an error text if it is invalid. @throws LedgerError BAD_REQUEST for unusable values */
export function requestedTopicConfig(data: JsonObject): TopicConfig | string {
  const usual = defaultTopicConfig('')
  return readTopicConfig({
    ...membersLike(usual, data),
    topicFilterType: choiceMember(data, 'topicFilterType', FILTER_TYPES, usual.topicFilterType),
    attributes: attributesIn(data),
  })
}

/** Like `requestedTopicConfig`, for a consumer group. */
export function requestedConsumerGroupConfig(data: JsonObject): ConsumerGroupConfig | string {
  const usual = defaultConsumerGroupConfig('')
  const policy = asJsonObject(memberOf(data, 'groupRetryPolicy') ?? usual.groupRetryPolicy, 'it')
  const type = choiceMember(policy, 'type', RETRY_POLICIES, usual.groupRetryPolicy.type)
  return readConsumerGroupConfig({
    ...membersLike(usual, data),
    groupRetryPolicy: { ...policy, type },
    attributes: attributesIn(data),
  })
}

/** Whether the configuration is that of an automatically created consumer group. */
export function hasDefaultSettings(data: JsonObject): boolean {
  const config = requestedConsumerGroupConfig(data)
  if (typeof config === 'string') return false
  return isDeepStrictEqual(config, defaultConsumerGroupConfig(config.groupName))
}

/** Reads the number, string and boolean fields of `usual` from `data`, with the same types. */
function membersLike(usual: object, data: JsonObject): Record<string, unknown> {
  const members: Record<string, unknown> = {}
  for (const [name, value] of Object.entries(usual)) {
    if (typeof value === 'number') members[name] = numberMember(data, name, value)
    if (typeof value === 'boolean') members[name] = booleanMember(data, name, value)
    if (typeof value === 'string') members[name] = optionalTextMember(data, name) ?? value
  }
  return members
}

function attributesIn(data: JsonObject): Record<string, string> {
  const attributes = asJsonObject(memberOf(data, 'attributes') ?? {}, '"attributes"')
  const texts = Object.keys(attributes).map((name) => [name, optionalTextMember(attributes, name)])
  return Object.fromEntries(texts.filter(([, text]) => text !== undefined))
}
