/** Creates the broker thread's counters and histograms, for metrics and RocketMQ's tools. */
import type { Clock } from '@ringledger/base'
import { MESSAGE_SIZE_BOUNDS } from '@ringledger/store/constants'
import { Histogram } from 'sharedarraybuffer-ringbuffer'
import { SEND_TIME_BOUNDS_MS, TRANSACTION_TIME_BOUNDS } from '../../metrics/bounds.ts'
import type { BrokerContext } from '../context/context.ts'
import type { RoleView } from '../context/role.ts'
import type { QueuesView } from '../context/store-view.ts'
import { DayTotals } from './day-totals.ts'
import { PutCounts } from './put-counts.ts'
import { RequestTimes } from './request-times.ts'
import { SendLatency } from './send-latency.ts'
import { BrokerStats } from './stats.ts'
import { TopicHistograms } from './topic-histograms.ts'

export interface StatsDependencies {
  readonly clock: Clock
  readonly queues: Pick<QueuesView, 'takeAdded'>
  readonly role: RoleView
  /** The latency of fast-path sends in ms. They bypass this thread. */
  readonly fastSendTimes: Histogram
}

type Counted =
  | 'stats'
  | 'putCounts'
  | 'messageSizes'
  | 'transactionTimes'
  | 'requestTimes'
  | 'sendLatency'
  | 'dayTotals'

export function createStats(dependencies: StatsDependencies): Pick<BrokerContext, Counted> {
  const { clock, queues, role, fastSendTimes } = dependencies
  const stats = new BrokerStats()
  const messageSizes = new TopicHistograms(MESSAGE_SIZE_BOUNDS)
  const sendTimes = new Histogram(Histogram.allocate(SEND_TIME_BOUNDS_MS))
  return {
    stats,
    putCounts: new PutCounts({ queues, stats, sizes: messageSizes, role }),
    messageSizes,
    transactionTimes: new TopicHistograms(TRANSACTION_TIME_BOUNDS),
    requestTimes: new RequestTimes(clock, sendTimes),
    sendLatency: new SendLatency([fastSendTimes, sendTimes]),
    dayTotals: new DayTotals(),
  }
}
