/** Request latency metrics. */
import { REQUEST_TIME_BOUNDS_MS, regrouped, SEND_TIME_BOUNDS_MS } from '../../../metrics/bounds.ts'
import type { MetricSamples } from '../../../metrics/samples.ts'
import type { Needs } from '../context.ts'

const RPC = 'rocketmq_rpc_latency_milliseconds'
const TOPICS = 'rocketmq_topic_create_execution_time_milliseconds'
const GROUPS = 'rocketmq_consumer_group_create_execution_time_milliseconds'

/** The fast path does not distinguish the request codes of sends. */
const SEND_LABELS = ['send_message_v2', 'success', 'false', 'success']

export function addTimes({ requestTimes }: Needs<'requestTimes'>, samples: MetricSamples): void {
  const { sendLatency } = requestTimes
  const { sumMs: sendsMs } = sendLatency
  const sends = sendLatency.counts()
  samples.addHistogram('ringledger_send_seconds', sends, sendsMs / 1000)
  const asRequests = regrouped(sends, SEND_TIME_BOUNDS_MS, REQUEST_TIME_BOUNDS_MS)
  samples.addHistogram(RPC, asRequests, sendsMs, 'remoting', ...SEND_LABELS)
  for (const kind of requestTimes.kinds()) {
    const { request, response, isLongPolling, isOneWay, counts, sumMs } = kind
    const labels = [request, response, String(isLongPolling), isOneWay ? 'oneway' : 'success']
    samples.addHistogram(RPC, counts, sumMs, 'remoting', ...labels)
  }
  for (const isDone of [true, false]) {
    const status = isDone ? 'success' : 'failure'
    const topics = requestTimes.topicCreations.get(isDone)
    if (topics?.counts.some((count) => count > 0)) {
      samples.addHistogram(TOPICS, topics.counts, topics.sumMs, status, 'false')
    }
    const groups = requestTimes.groupCreations.get(isDone)
    if (groups?.counts.some((count) => count > 0)) {
      samples.addHistogram(GROUPS, groups.counts, groups.sumMs, status)
    }
  }
}
