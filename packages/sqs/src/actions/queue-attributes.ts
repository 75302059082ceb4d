/**
 * The attributes of a queue, as those of its consumer group and topic. Invariant: a value is either
 * stored and in effect, or rejected.
 */
import { minOf } from '@ringledger/base'
import { parseRetention, SQS_RANGES, SqsAttribute } from '@ringledger/protocol'
import type { Cluster } from '../cluster/cluster.ts'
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
/** Of FIFO queues, which have no other mode. */
const FIXED: Readonly<Record<string, string>> = {
  DeduplicationScope: 'queue',
  FifoThroughputLimit: 'perQueue',
}
const NAMES: ReadonlySet<string> = new Set([
  ...[...Object.keys(NUMBERS), ...OFF.keys(), ...Object.keys(FIXED), ...COUNTS],
  ...['All', 'ContentBasedDeduplication', 'CreatedTimestamp', 'FifoQueue', 'LastModifiedTimestamp'],
  ...['MessageRetentionPeriod', 'QueueArn', 'RedrivePolicy'],
])
const RETENTION: Range = { least: 60, most: 1_209_600 }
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

/** The shortest of the logs, and with `isOfTopic` also of the topic. @throws SqsError */
export function retentionSecondsOf(
  parts: readonly Part[],
  cluster: Cluster,
  isOfTopic = true,
): number {
  const periods = parts.flatMap(({ group, topic }) => {
    const ownMs = isOfTopic ? parseRetention(topic?.attributes?.[RETENTION_TIME] ?? '') : undefined
    return [cluster.retentionSecondsOf(group), ownMs && ownMs / 1_000].filter(
      (one) => one !== undefined,
    )
  })
  if (periods.length === 0) throw unavailable("the gateway has not read the brokers' settings yet")
  return minOf(periods)
}

/** All but the counts. Undefined: not set. */
export function attributesOf(queue: Queue, cluster: Cluster): Record<string, unknown> {
  const { attributes } = queue
  const target = redriveTargetOf(queue)
  const maxReceiveCount = Number(attributes[SqsAttribute.MAX_RECEIVES])
  const numbers = Object.keys(NUMBERS).map((name) => [name, numberOf(queue, name as NumberName)])
  const ContentBasedDeduplication = attributes[SqsAttribute.CONTENT_DEDUPLICATION] ?? false
  return {
    QueueArn: arnOf(queue.name),
    CreatedTimestamp: attributes[SqsAttribute.CREATED],
    LastModifiedTimestamp: attributes[SqsAttribute.MODIFIED],
    ...Object.fromEntries(numbers),
    MessageRetentionPeriod: retentionSecondsOf(queue.parts, cluster),
    RedrivePolicy:
      target && JSON.stringify({ deadLetterTargetArn: arnOf(target), maxReceiveCount }),
    SqsManagedSseEnabled: false,
    ...(queue.isFifo && { FifoQueue: true, ContentBasedDeduplication, ...FIXED }),
  }
}

export interface Change {
  /** Of the consumer group. Undefined removes one. */
  readonly attributes: Map<string, string | undefined>
  retentionSeconds?: number
}

/** Checks all that needs no broker. @throws SqsError */
export function readChange(given: ReadonlyMap<string, string>, isFifo: boolean): Change {
  const change: Change = { attributes: new Map() }
  const { attributes } = change
  for (const [name, value] of given) {
    const flag = value.toLowerCase()
    if (Object.hasOwn(NUMBERS, name)) {
      const [attribute] = NUMBERS[name as NumberName]
      const number = wholeNumber(name, value, SQS_RANGES[attribute])
      if (isFifo && name === 'DelaySeconds' && number > 0) throw badValue(name, '0 in a FIFO queue')
      attributes.set(attribute, String(number))
    } else if (name === 'MessageRetentionPeriod') {
      change.retentionSeconds = wholeNumber(name, value, RETENTION)
    } else if (name === 'RedrivePolicy') {
      const [target, count] = value === '' ? [] : readRedrivePolicy(value, isFifo)
      attributes.set(SqsAttribute.REDRIVE_QUEUE, target).set(SqsAttribute.MAX_RECEIVES, count)
    } else if (name === 'FifoQueue' && (isFifo || flag === 'true')) {
      if (flag !== String(isFifo))
        throw badValue(name, `true exactly if the name ends in ${FIFO_SUFFIX}`)
    } else if (isFifo && name === 'ContentBasedDeduplication') {
      if (flag !== 'true' && flag !== 'false') throw badValue(name, 'true or false')
      attributes.set(SqsAttribute.CONTENT_DEDUPLICATION, flag)
    } else if (isFifo && Object.hasOwn(FIXED, name)) {
      if (value !== FIXED[name]) throw badValue(name, `${FIXED[name]}; no other is supported`)
    } else if (OFF.get(name) !== flag) {
      const reason = OFF.has(name)
        ? 'is not supported'
        : 'is unknown, read-only or only for FIFO queues'
      throw new SqsError('InvalidAttributeName', `the attribute ${quoted(name)} ${reason}`)
    }
  }
  return change
}

/** Whether the change would leave the queue as it is. */
export function hasAttributes(queue: Queue, change: Change, cluster: Cluster): boolean {
  const defaults = new Map<string, unknown>(Object.values(NUMBERS) as [string, unknown][])
  defaults.set(SqsAttribute.CONTENT_DEDUPLICATION, false)
  const { attributes, retentionSeconds } = change
  const isSame = ([name, value]: [string, string | undefined]): boolean =>
    (queue.attributes[name] ?? defaults.get(name)?.toString()) === value
  if (!attributes.entries().every(isSame)) return false
  return (
    retentionSeconds === undefined || retentionSeconds === retentionSecondsOf(queue.parts, cluster)
  )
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
