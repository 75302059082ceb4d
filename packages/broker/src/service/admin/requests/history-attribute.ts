/** Decides which topics can have a history (docs/design/history.md). */
import { isRetryTopic } from '@ringledger/protocol'
import {
  HISTORY_RETENTION,
  isBatchTopic,
  type StateRecord,
  type TopicConfig,
} from '@ringledger/store/state'
import { invalid } from '../../common/context/request.ts'
import { isLightTopic } from '../../common/topics/light-topics.ts'
import { isLiteParent } from '../../common/topics/lite-names.ts'
import type { Needs } from '../context.ts'

const UNUSABLE = 'the leader cannot use the bucket'

/** `known`: the topic before the change. @throws RequestError INVALID_PARAMETER */
export function checkHistory(
  config: TopicConfig,
  known: TopicConfig | undefined,
  context: Needs<'openWork'>,
): void {
  const value = config.attributes[HISTORY_RETENTION]
  if (value === undefined) return
  const isNew = known?.attributes[HISTORY_RETENTION] === undefined
  const problem = topicProblem(config) ?? (isNew ? bucketProblem(context) : undefined)
  if (problem === undefined) return
  const subject = isNew ? `the attribute ${HISTORY_RETENTION}=${value}` : 'the change'
  throw invalid(`${subject} is rejected: ${problem}`)
}

/** Such a record is proposed only after `requireProbed`. */
export function beginsHistory(
  record: StateRecord | undefined,
  { topics }: Needs<'topics'>,
): boolean {
  if (record?.kind !== 'topic' || !(HISTORY_RETENTION in record.config.attributes)) return false
  return topics.get(record.config.topicName)?.attributes[HISTORY_RETENTION] === undefined
}

/** `problem`: the result of `bucketProbe.check`. @throws RequestError INVALID_PARAMETER */
export function requireProbed(problem: string): void {
  if (problem === '') return
  const remark = `the attribute ${HISTORY_RETENTION} is rejected: ${UNUSABLE}: ${problem}`
  throw invalid(remark)
}

/** A history that cannot be uploaded would hold back retention until the disks are full. */
function bucketProblem({ openWork }: Needs<'openWork'>): string | undefined {
  const { state, problem = '' } = openWork().backup.view ?? {}
  if (state !== 'unknown' || problem === '') return undefined
  return `${UNUSABLE}: ${problem}`
}

function topicProblem(config: TopicConfig): string | undefined {
  if (config.attributes['retention.time'] !== undefined) {
    return `a topic cannot have both ${HISTORY_RETENTION} and retention.time, which hides older messages`
  }
  if (isRetryTopic(config.topicName)) {
    return 'a retry topic gets its history from the topics whose retries it holds'
  }
  if (isLiteParent(config) || isLightTopic(config.topicName)) {
    return 'lite topics and light queues cannot have a history'
  }
  return isBatchTopic(config)
    ? 'a topic with migrated batch queues cannot have a history'
    : undefined
}
