/** The offsets of a topic's queues on one broker group, and the size of its history there. */
import { asJsonObject, parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { Admin } from '../client/admin.ts'
import { queueEntries } from './queue-keys.ts'

export interface QueueStatus {
  readonly broker: string
  readonly queueId: number
  readonly minOffset: number
  /** Of a topic with a history: the messages below it are only in the bucket. */
  readonly localMinOffset?: number
  readonly maxOffset: number
  readonly lastUpdateTimestamp: number
}

/** Of the messages in the bucket. The newest ones are only in the log. */
export interface HistorySize {
  readonly messageCount: number
  readonly sizeBytes: number
  readonly hasGap: boolean
  readonly retentionMs: number
}

interface TopicStats {
  readonly queues: QueueStatus[]
  /** Messages per second during the last minute; 0 if the broker does not report it. */
  readonly putTps: number
  /** NaN unless it is requested, and the broker reports it. */
  readonly estimatedSizeBytes: number
  readonly history?: HistorySize
}

export async function topicStatsAt(
  admin: Admin,
  address: string,
  topic: string,
  withSize?: boolean,
): Promise<TopicStats> {
  const question = { code: RequestCode.GET_TOPIC_STATS_INFO, ext: { topic, withSize } }
  const { body } = await admin.invokeBroker(address, question)
  const queues = queueEntries(body, 'offsetTable').map(([{ brokerName, queueId }, value]) => {
    const offsets = asJsonObject(value, 'a queue')
    const { minOffset, localMinOffset, maxOffset, lastUpdateTimestamp } = offsets
    return {
      broker: brokerName,
      queueId,
      minOffset: Number(minOffset),
      ...(localMinOffset !== undefined && { localMinOffset: Number(localMinOffset) }),
      maxOffset: Number(maxOffset),
      lastUpdateTimestamp: Number(lastUpdateTimestamp),
    }
  })
  const { history, estimatedSizeBytes, topicPutTps } = asJsonObject(
    parseJsonBody(body),
    'the response',
  )
  const local = {
    queues,
    putTps: Number(topicPutTps ?? 0),
    estimatedSizeBytes: Number(estimatedSizeBytes),
  }
  if (history === undefined) return local
  const { messageCount, sizeBytes, hasGap, retentionMs } = asJsonObject(history, 'the history')
  const size = { messageCount: Number(messageCount), sizeBytes: Number(sizeBytes) }
  return {
    ...local,
    history: { ...size, hasGap: hasGap === true, retentionMs: Number(retentionMs) },
  }
}
