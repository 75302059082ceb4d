/**
 * The configuration of a consumer group that is an SQS queue. Invariant: it has no setting that
 * would keep a message of its topic from SQS clients.
 */
import { orderLevelOf, SqsAttribute, sqsTopicOf } from '@ringledger/protocol'
import {
  type ConsumerGroupConfig,
  defaultConsumerGroupConfig,
  ENDLESS_RETRIES,
} from '@ringledger/store/state'
import { invalid } from '../context/request.ts'
import { boundTopicOf } from '../topics/lite-names.ts'
import { derivingAttributeOf } from './derived-configs.ts'

const { TOPIC, REDRIVE_QUEUE, MAX_RECEIVES } = SqsAttribute

/** The configuration to store for a requested one. @throws RequestError INVALID_PARAMETER */
export function checkSqsQueue(config: ConsumerGroupConfig): ConsumerGroupConfig {
  if (sqsTopicOf(config) === undefined) {
    const other = Object.keys(config.attributes).find((name) => name.startsWith('sqs.'))
    if (other === undefined) return config
    throw invalid(`the attribute ${other} needs ${TOPIC}: add that, or remove it with -${other}`)
  }
  const problem = problemOf(config)
  if (problem !== undefined) throw invalid(`the attribute ${TOPIC} is rejected: ${problem}`)
  return { ...config, retryMaxTimes: ENDLESS_RETRIES }
}

function problemOf(config: ConsumerGroupConfig): string | undefined {
  const { attributes, groupName, retryMaxTimes } = config
  const other = derivingAttributeOf(config) ?? (boundTopicOf(config) && 'lite.bind.topic')
  if (other) return `an SQS queue cannot have ${other}`
  if (attributes['isolate.suspects'] === 'true') return 'an SQS queue isolates no suspects'
  if (orderLevelOf(config) === 'queue') return 'a FIFO queue needs +order.level=key'
  if (REDRIVE_QUEUE in attributes !== MAX_RECEIVES in attributes) {
    return `${REDRIVE_QUEUE} and ${MAX_RECEIVES} are set and removed together`
  }
  if (attributes[REDRIVE_QUEUE] === groupName) return `${REDRIVE_QUEUE} names the queue itself`
  // Tools send the default if the operator names no limit.
  const unnamed = [ENDLESS_RETRIES, defaultConsumerGroupConfig(groupName).retryMaxTimes]
  if (unnamed.includes(retryMaxTimes)) return undefined
  return `SQS clients cannot read the dead letters that follow ${retryMaxTimes} retries. Add -r -1, and use a redrive policy`
}
