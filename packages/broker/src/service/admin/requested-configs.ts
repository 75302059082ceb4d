/**
 * Configurations of topics and groups as clients write them, with texts for numbers and the like.
 * Owns the rule that the log gets them in the one form that every release reads.
 */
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
} from '../../state/configs.ts'

/** Both in the order of Apache's enums. */
const FILTER_TYPES = ['SINGLE_TAG', 'MULTI_TAG'] as const
const RETRY_POLICIES = ['EXPONENTIAL', 'CUSTOMIZED'] as const

/**
 * A text when something is wrong with it. @throws LedgerError BAD_REQUEST for values without use
 */
export function requestedTopicConfig(data: JsonObject): TopicConfig | string {
  const usual = defaultTopicConfig('')
  return readTopicConfig({
    ...membersLike(usual, data),
    topicFilterType: choiceMember(data, 'topicFilterType', FILTER_TYPES, usual.topicFilterType),
    attributes: attributesIn(data),
  })
}

/** The same for a group. */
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

/** The numbers, texts and truth values that `usual` has, with its types. */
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
