/**
 * The attributes of a queue, as those of its consumer group and topic. Invariant: a value is either
 * stored and in effect, or rejected.
 */
import { minOf } from '@ringledger/base'
import { parseRetention, SQS_RANGES, SqsAttribute } from '@ringledger/protocol'
import type { BrokerSettings, Cluster } from '../cluster/cluster.ts'
import { FIFO_SUFFIX, type Part, type Queue, type QueueSettings } from '../cluster/queues.ts'
import { quoted, SqsError, unavailable } from '../wire/errors.ts'
import type { Range } from '../wire/requests.ts'

export const ACCOUNT = '000000000000'
export const RETENTION_TIME = 'retention.time'
export const COUNTS = [
  'ApproximateNumberOfMessages',
  'ApproximateNumberOfMessagesNotVisible',
  'ApproximateNumberOfMessagesDelayed',
] as const

const NUMBERS = {
  DelaySeconds: [SqsAttribute.DELAY, 0],
  MaximumMessageSize: [SqsAttribute.MAX_SIZE, 1_048_576],
  ReceiveMessageWaitTimeSeconds: [SqsAttribute.WAIT, 0],
  VisibilityTimeout: [SqsAttribute.VISIBILITY, 30],
} as const
type NumberName =
  'DelaySeconds' | 'MaximumMessageSize' | 'ReceiveMessageWaitTimeSeconds' | 'VisibilityTimeout'

/** Features that the gateway lacks, with the value that turns each off. */
const OFF: ReadonlyMap<string, string> = new Map([
  ['KmsDataKeyReusePeriodSeconds', ''],
  ['KmsMasterKeyId', ''],
  ['Policy', ''],
  ['RedriveAllowPolicy', ''],
  ['SqsManagedSseEnabled', 'false'],
])
/** Of FIFO queues: the attribute, the default, which is not stored, and the other value. */
const MODES: Readonly<Record<string, readonly [string, string, string]>> = {
  DeduplicationScope: [SqsAttribute.DEDUPLICATION_SCOPE, 'queue', 'messageGroup'],
  FifoThroughputLimit: [SqsAttribute.THROUGHPUT_LIMIT, 'perQueue', 'perMessageGroupId'],
}
const NAMES: ReadonlySet<string> = new Set([
  ...[...Object.keys(NUMBERS), ...OFF.keys(), ...Object.keys(MODES), ...COUNTS],
  ...['All', 'ContentBasedDeduplication', 'CreatedTimestamp', 'FifoQueue', 'LastModifiedTimestamp'],
  ...['MessageRetentionPeriod', 'QueueArn', 'RedrivePolicy'],
])
const RETENTION = SQS_RANGES[SqsAttribute.RETENTION]
const DEFAULT_MAX_RECEIVES = 10
const MAX_POLICY_LENGTH = 1_024
const ARN = /^arn:[^:]*:sqs:[^:]*:[^:]*:([\w%|-]+)(\.fifo)?$/

export function isQueueAttribute(name: string): boolean {
  return NAMES.has(name)
}

export function arnOf(name: string): string {
  return `arn:aws:sqs:us-east-1:${ACCOUNT}:${name}`
}

export function numberOf({ attributes }: QueueSettings, name: NumberName): number {
  const [attribute, byDefault] = NUMBERS[name]
  return Number(attributes[attribute] ?? byDefault)
}

/** The name of the dead-letter queue. */
export function redriveTargetOf({ attributes, isFifo }: QueueSettings): string | undefined {
  const target = attributes[SqsAttribute.REDRIVE_QUEUE]
  return target !== undefined && isFifo ? target + FIFO_SUFFIX : target
}

/** The topic's own period, which all of its consumer groups have. 0.7.0 stored a queue's there. */
export function topicSecondsOf({ topic }: Part): number | undefined {
  const periodMs = parseRetention(topic?.attributes?.[RETENTION_TIME] ?? '')
  return periodMs && periodMs / 1_000
}

/** @throws SqsError */
export function settingsOf({ parts }: Queue, cluster: Cluster): BrokerSettings[] {
  const hosts = parts.filter(({ topic }) => topic !== undefined)
  const all = (hosts.length > 0 ? hosts : parts).flatMap(
    ({ group }) => cluster.settingsOf(group) ?? [],
  )
  if (all.length === 0) throw unavailable("the gateway has not read the brokers' settings yet")
  return all
}

/** For how long all of the queue's broker groups can keep a message. @throws SqsError */
export function longestSecondsOf(queue: Queue, cluster: Cluster): number {
  const all = settingsOf(queue, cluster)
  return minOf(all.map((one) => (one.keepsUnconsumed ? RETENTION.most : one.logSeconds)))
}

/** The shortest period that applies. Without any, that of the log. @throws SqsError */
export function retentionSecondsOf(queue: Queue, cluster: Cluster): number {
  const ownSeconds = Number(queue.attributes[SqsAttribute.RETENTION])
  const periods = [ownSeconds, ...queue.parts.map(topicSecondsOf)].filter(
    (one): one is number => !!one,
  )
  if (periods.length > 0) return Math.min(minOf(periods), longestSecondsOf(queue, cluster))
  return minOf(settingsOf(queue, cluster).map(({ logSeconds }) => logSeconds))
}

/** All but the counts. Undefined: not set. */
export function attributesOf(queue: Queue, cluster: Cluster): Record<string, unknown> {
  const { attributes } = queue
  const target = redriveTargetOf(queue)
  const maxReceiveCount = Number(attributes[SqsAttribute.MAX_RECEIVES])
  const numbers = Object.keys(NUMBERS).map((name) => [name, numberOf(queue, name as NumberName)])
  const modes = Object.entries(MODES).map(([name, [one, usual]]) => [
    name,
    attributes[one] ?? usual,
  ])
  const ContentBasedDeduplication = attributes[SqsAttribute.CONTENT_DEDUPLICATION] ?? false
  return {
    QueueArn: arnOf(queue.name),
    CreatedTimestamp: attributes[SqsAttribute.CREATED],
    LastModifiedTimestamp: attributes[SqsAttribute.MODIFIED],
    ...Object.fromEntries(numbers),
    MessageRetentionPeriod: retentionSecondsOf(queue, cluster),
    RedrivePolicy:
      target && JSON.stringify({ deadLetterTargetArn: arnOf(target), maxReceiveCount }),
    SqsManagedSseEnabled: false,
    ...(queue.isFifo && {
      FifoQueue: true,
      ContentBasedDeduplication,
      ...Object.fromEntries(modes),
    }),
  }
}

/** Attributes of the consumer group. Undefined removes one. */
export type Change = Map<string, string | undefined>

/** Checks all that needs no broker. @throws SqsError */
export function readChange(given: ReadonlyMap<string, string>, isFifo: boolean): Change {
  const attributes: Change = new Map()
  for (const [name, value] of given) {
    const flag = value.toLowerCase()
    if (Object.hasOwn(NUMBERS, name)) {
      const [attribute] = NUMBERS[name as NumberName]
      attributes.set(attribute, String(wholeNumber(name, value, SQS_RANGES[attribute])))
    } else if (name === 'MessageRetentionPeriod') {
      attributes.set(SqsAttribute.RETENTION, String(wholeNumber(name, value, RETENTION)))
    } else if (name === 'RedrivePolicy') {
      const [target, count] = value === '' ? [] : readRedrivePolicy(value, isFifo)
      attributes.set(SqsAttribute.REDRIVE_QUEUE, target).set(SqsAttribute.MAX_RECEIVES, count)
    } else if (name === 'FifoQueue' && (isFifo || flag === 'true')) {
      if (flag !== String(isFifo))
        throw badValue(name, `true exactly if the name ends in ${FIFO_SUFFIX}`)
    } else if (isFifo && name === 'ContentBasedDeduplication') {
      if (flag !== 'true' && flag !== 'false') throw badValue(name, 'true or false')
      attributes.set(SqsAttribute.CONTENT_DEDUPLICATION, flag)
    } else if (isFifo && Object.hasOwn(MODES, name)) {
      const [attribute, usual, other] = MODES[name] as readonly [string, string, string]
      if (value !== usual && value !== other) throw badValue(name, `${usual} or ${other}`)
      attributes.set(attribute, value === usual ? undefined : value)
    } else if (OFF.get(name) !== flag) {
      const reason = OFF.has(name)
        ? 'is not supported'
        : 'is unknown, read-only or only for FIFO queues'
      throw new SqsError('InvalidAttributeName', `the attribute ${quoted(name)} ${reason}`)
    }
  }
  return attributes
}

/** Whether, after the change, a deduplication id counts only within its message group. */
export function deduplicatesByGroup(queue: QueueSettings, change?: Change): boolean {
  return valueAfter(queue, change, SqsAttribute.DEDUPLICATION_SCOPE) !== undefined
}

function valueAfter(
  queue: QueueSettings,
  change: Change | undefined,
  name: string,
): string | undefined {
  return change?.has(name) ? change.get(name) : queue.attributes[name]
}

/** @throws SqsError */
export function checkModes(queue: Queue, change: Change): void {
  if (deduplicatesByGroup(queue, change)) return
  if (valueAfter(queue, change, SqsAttribute.THROUGHPUT_LIMIT) !== undefined) {
    throw badValue('FifoThroughputLimit', 'perQueue, unless DeduplicationScope is messageGroup')
  }
  if (deduplicatesByGroup(queue) && queue.homes.length > 1) {
    throw badValue('DeduplicationScope', 'messageGroup, because the queue spans broker groups')
  }
}

/** Whether the change would leave the queue as it is. */
export function hasAttributes(queue: Queue, change: Change, cluster: Cluster): boolean {
  const defaults = new Map<string, unknown>(Object.values(NUMBERS) as [string, unknown][])
  defaults.set(SqsAttribute.CONTENT_DEDUPLICATION, false)
  const currentOf = (name: string): string | undefined =>
    name === SqsAttribute.RETENTION
      ? String(retentionSecondsOf(queue, cluster))
      : (queue.attributes[name] ?? defaults.get(name)?.toString())
  return change.entries().every(([name, value]) => currentOf(name) === value)
}

export function badValue(name: string, rule: string): SqsError {
  return new SqsError('InvalidAttributeValue', `${name} must be ${rule}`)
}

function wholeNumber(name: string, text: string, { least, most }: Range): number {
  if (/^\d{1,9}$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text)
  throw badValue(name, `a whole number from ${least} to ${most}`)
}

function readRedrivePolicy(text: string, isFifo: boolean): [target: string, count: string] {
  let policy: Record<string, unknown> = {}
  try {
    if (text.length <= MAX_POLICY_LENGTH) policy = { ...JSON.parse(text) }
  } catch {
    // The error below describes the form.
  }
  const {
    deadLetterTargetArn: arn,
    maxReceiveCount: count = DEFAULT_MAX_RECEIVES,
    ...others
  } = policy
  const [, target, suffix] = (typeof arn === 'string' && ARN.exec(arn)) || []
  if (target === undefined || typeof count === 'object' || Object.keys(others).length > 0) {
    throw badValue(
      'RedrivePolicy',
      `like {"deadLetterTargetArn":"${arnOf('NAME')}","maxReceiveCount":5}`,
    )
  }
  if (isFifo !== (suffix !== undefined)) {
    throw badValue('the dead-letter queue', `a ${isFifo ? 'FIFO' : 'standard'} queue too`)
  }
  const range = SQS_RANGES[SqsAttribute.MAX_RECEIVES]
  return [target, String(wholeNumber('maxReceiveCount', String(count), range))]
}
