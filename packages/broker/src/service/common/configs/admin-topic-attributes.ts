/**
 * Parses and validates changes to the attributes of topics, consumer groups and users:
 * `+name=value` sets one, `-name` removes one, and commas separate several.
 */
import {
  groupNameProblem,
  isDlqTopic,
  isRetryTopic,
  isSystemTopic,
  LANE_PROPERTY,
  MESSAGE_MODEL,
  ORDER_LEVEL,
  parseRetention,
  SENDS_PAUSED,
  SQS_RANGES,
  SQS_TAG_PREFIX,
  SqsAttribute,
  topicNameProblem,
} from '@ringledger/protocol'
import {
  COLD_READ_THRESHOLD,
  type Direction,
  HISTORY_RETENTION,
  ISOLATE_SUSPECTS,
  PREFETCH_LIMIT,
  parseRate,
  quotaAttribute,
} from '@ringledger/store/state'
import { invalid } from '../context/request.ts'
import { isLightTopic } from '../topics/light-topics.ts'
import { BATCH_QUEUE } from './shown-attributes.ts'

interface AttributeRule {
  /** Whether it can change after the topic was created. */
  readonly changeable: boolean
  /** Why the value is rejected; undefined if it is allowed. */
  problem(value: string): string | undefined
}

const MESSAGE_TYPES = ['UNSPECIFIED', 'NORMAL', 'FIFO', 'DELAY', 'TRANSACTION', 'PRIORITY', 'LITE']
const MAX_EXPIRATION_MINUTES = 30 * 24 * 60
const MAX_TEXT_LENGTH = 4096
const ANY_TEXT: AttributeRule = { changeable: true, problem: () => undefined }

export const TOPIC_RULES: ReadonlyMap<string, AttributeRule> = new Map([
  ['queue.type', { changeable: false, problem: oneOf('SimpleCQ', BATCH_QUEUE) }],
  ['cleanup.policy', { changeable: false, problem: onlyOne('DELETE') }],
  ['message.type', { changeable: true, problem: messageTypeProblem }],
  ['reserve.time', { changeable: true, problem: reserveTimeProblem }],
  ['lite.topic.expiration', { changeable: true, problem: expirationProblem }],
  // These are RingLedger extensions.
  ['retention.time', { changeable: true, problem: retentionProblem }],
  [HISTORY_RETENTION, { changeable: true, problem: retentionProblem }],
  ['store.once', { changeable: true, problem: oneOf('true', 'false') }],
  [SENDS_PAUSED, { changeable: true, problem: oneOf('starting', 'true') }],
  ...quotaRules('send'),
])

export const GROUP_RULES: ReadonlyMap<string, AttributeRule> = new Map([
  ['priority.factor', { changeable: true, problem: percentProblem }],
  ['lite.bind.topic', { changeable: true, problem: topicNameProblem }],
  ['lite.sub.model', { changeable: true, problem: oneOf('Shared', 'Exclusive') }],
  ['lite.sub.reset.offset.exclusive', { changeable: true, problem: oneOf('true', 'false') }],
  ['lite.sub.reset.offset.unsubscribe', { changeable: true, problem: oneOf('true', 'false') }],
  ['lite.sub.client.quota', { changeable: true, problem: quotaProblem }],
  ['lite.sub.client.max.event.cnt', { changeable: true, problem: eventCountProblem }],
  ['lite.sub.wildcard', { changeable: true, problem: wildcardProblem }],
  // RocketMQ keeps this one in the memory of each broker.
  [COLD_READ_THRESHOLD, { changeable: true, problem: thresholdProblem }],
  [ORDER_LEVEL, { changeable: true, problem: oneOf('queue', 'key') }],
  [ISOLATE_SUSPECTS, { changeable: true, problem: oneOf('true', 'false') }],
  [PREFETCH_LIMIT, { changeable: true, problem: prefetchProblem }],
  [LANE_PROPERTY, { changeable: true, problem: propertyNameProblem }],
  [MESSAGE_MODEL, { changeable: true, problem: oneOf('clustering', 'broadcasting') }],
  [SqsAttribute.TOPIC, { changeable: true, problem: sqsTopicProblem }],
  [SqsAttribute.REDRIVE_QUEUE, { changeable: true, problem: groupNameProblem }],
  [SqsAttribute.CONTENT_DEDUPLICATION, { changeable: true, problem: oneOf('true', 'false') }],
  [SqsAttribute.DEDUPLICATION_SCOPE, { changeable: true, problem: oneOf('messageGroup') }],
  [SqsAttribute.THROUGHPUT_LIMIT, { changeable: true, problem: oneOf('perMessageGroupId') }],
  [SqsAttribute.MOVE_TASK, ANY_TEXT],
  [SqsAttribute.MOVE_CANCEL, ANY_TEXT],
  [SQS_TAG_PREFIX, ANY_TEXT],
  ...Object.entries(SQS_RANGES).map(([name, { least, most }]) => rangeRule(name, least, most)),
  ...quotaRules('receive'),
])

export const USER_RULES: ReadonlyMap<string, AttributeRule> = new Map([
  ...quotaRules('send'),
  ...quotaRules('receive'),
])

function quotaRules(direction: Direction): [string, AttributeRule][] {
  const forms = {
    messages: 'a whole number of messages per second, such as 5000',
    bytes: 'bytes per second, such as 1048576, 512KiB, 10MiB or 1.5GB',
  }
  return (['messages', 'bytes'] as const).map((unit) => {
    const problem = (value: string): string | undefined =>
      parseRate(value, unit) === undefined ? `expected ${forms[unit]}, or unlimited` : undefined
    return [quotaAttribute(direction, unit), { changeable: true, problem }]
  })
}

function rangeRule(name: string, least: number, most: number): [string, AttributeRule] {
  const problem = (value: string): string | undefined =>
    /^(0|[1-9]\d*)$/.test(value) && Number(value) >= least && Number(value) <= most
      ? undefined
      : `expected a number from ${least} to ${most}`
  return [name, { changeable: true, problem }]
}

function sqsTopicProblem(value: string): string | undefined {
  const isOwn =
    isSystemTopic(value) || isRetryTopic(value) || isDlqTopic(value) || isLightTopic(value)
  return isOwn ? 'expected a topic that producers send to' : topicNameProblem(value)
}

function oneOf(...values: string[]): (value: string) => string | undefined {
  return (value) => (values.includes(value) ? undefined : `expected one of ${values.join(', ')}`)
}

function propertyNameProblem(value: string): string | undefined {
  return /^[\w.-]{1,64}$/.test(value)
    ? undefined
    : 'expected the name of a message property: up to 64 letters, digits, _, . or -'
}

function percentProblem(value: string): string | undefined {
  return /^\d{1,3}$/.test(value) && Number(value) <= 100
    ? undefined
    : 'expected a number from 0 to 100'
}

function thresholdProblem(value: string): string | undefined {
  return /^[1-9]\d{0,14}$/.test(value) ? undefined : 'expected a positive number of bytes per 5 s'
}

function prefetchProblem(value: string): string | undefined {
  return /^(auto|unlimited|[1-9]\d{0,8})$/.test(value)
    ? undefined
    : 'expected a positive number of messages, unlimited or auto'
}

function quotaProblem(value: string): string | undefined {
  return /^(-1|\d{1,9})$/.test(value) ? undefined : 'expected a number of lite topics, or -1'
}

function eventCountProblem(value: string): string | undefined {
  return /^[1-9]\d{1,17}$/.test(value) ? undefined : 'expected a number of at least 10'
}

/** With any value the attribute counts as set, in RocketMQ, too. */
function wildcardProblem(value: string): string | undefined {
  return value === 'true' ? undefined : 'expected true; remove it with -lite.sub.wildcard'
}

function expirationProblem(value: string): string | undefined {
  const isAllowed = /^(-1|\d{1,5})$/.test(value) && Number(value) <= MAX_EXPIRATION_MINUTES
  return isAllowed ? undefined : `expected -1, or up to ${MAX_EXPIRATION_MINUTES} minutes`
}

/** RocketMQ has more values. They are rejected, because they would have no effect here. */
function onlyOne(supported: string): (value: string) => string | undefined {
  return (value) => (value === supported ? undefined : `only ${supported} is supported`)
}

function messageTypeProblem(value: string): string | undefined {
  if (value === 'MIXED') return 'MIXED message type is not supported'
  return MESSAGE_TYPES.includes(value) ? undefined : `expected one of ${MESSAGE_TYPES.join(', ')}`
}

function retentionProblem(value: string): string | undefined {
  return parseRetention(value) === undefined
    ? 'expected a duration such as 30m, 12h or 7d'
    : undefined
}

function reserveTimeProblem(value: string): string | undefined {
  return /^(-1|\d{1,15})$/.test(value) ? undefined : 'expected a number of hours, or -1'
}

/**
 * The attributes after the change; `current` is undefined for a new topic or consumer group.
 * @throws RequestError INVALID_PARAMETER.
 */
export function changedAttributes(
  current: Readonly<Record<string, string>> | undefined,
  change: string,
  rules: ReadonlyMap<string, AttributeRule> = TOPIC_RULES,
): Record<string, string> {
  const attributes = new Map(Object.entries(current ?? {}))
  if (change.trim() === '') return Object.fromEntries(attributes)
  if (change.length > MAX_TEXT_LENGTH) throw invalid('the attributes are too long')
  for (const part of change.split(',')) applyPart(attributes, part.trim(), current, rules)
  return Object.fromEntries(attributes)
}

/** The change for a request that lists attributes by name, with or without the sign. */
export function attributeChangeOf(attributes: Readonly<Record<string, string>>): string {
  return Object.entries(attributes)
    .map(([name, value]) => {
      if (name.startsWith('-')) return name
      return name.startsWith('+') ? `${name}=${value}` : `+${name}=${value}`
    })
    .join(',')
}

function applyPart(
  attributes: Map<string, string>,
  part: string,
  current: Readonly<Record<string, string>> | undefined,
  rules: ReadonlyMap<string, AttributeRule>,
): void {
  const sign = part[0]
  const equals = part.indexOf('=')
  const name = part.slice(1, sign === '+' && equals > 0 ? equals : undefined)
  if ((sign !== '+' && sign !== '-') || name === '' || (sign === '+' && equals < 0)) {
    throw invalid(`an attribute change must be +name=value or -name, not ${part}`)
  }
  const rule = rules.get(name.startsWith(SQS_TAG_PREFIX) ? SQS_TAG_PREFIX : name)
  if (rule === undefined) {
    const quotas = [...rules.keys()].filter((known) => known.startsWith('quota.'))
    const isMeant = /quota|^(send|receive)\./.test(name)
    throw invalid(`unsupported attribute ${name}${isMeant ? `: use ${quotas.join(' or ')}` : ''}`)
  }
  const value = sign === '+' ? part.slice(equals + 1) : undefined
  const changes = current !== undefined && current[name] !== value
  if (changes && !rule.changeable) throw invalid(`the attribute ${name} cannot be changed`)
  if (value === undefined) {
    if (current === undefined) throw invalid('a new topic has no attribute to remove')
    attributes.delete(name)
    return
  }
  const problem = rule.problem(value)
  if (problem !== undefined) throw invalid(`the attribute ${name}=${value} is rejected: ${problem}`)
  attributes.set(name, value)
}
