/** How RocketMQ's tools see the mapping of a static topic: each queue is mapped to its own id. */
import { mappingInfoOf, type TopicConfig } from '@ringledger/store/state'
import type { Needs } from '../context.ts'

/** Undefined for an ordinary topic. */
export function mappingOf(
  config: TopicConfig,
  { settings }: Needs<'settings'>,
): object | undefined {
  const info = mappingInfoOf(config, settings.brokerName)
  if (info === undefined) return undefined
  const queueIds = Object.values(info.currIdMap)
  const place = { gen: 0, bname: info.bname, logicOffset: 0, startOffset: 0, endOffset: -1 }
  const times = { timeOfStart: -1, timeOfEnd: -1 }
  return {
    ...info,
    hostedQueues: new Map(queueIds.map((queueId) => [queueId, [{ ...place, queueId, ...times }]])),
    currIdMap: new Map(queueIds.map((queueId) => [queueId, queueId])),
  }
}
