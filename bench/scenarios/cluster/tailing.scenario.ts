/**
 * How much five consumers that read new messages slow the load down, and how far they fall behind.
 * They form one consumer group and share the messages, or each reads all messages. The
 * load sends first as fast as possible, then at a fixed part of the peak.
 */

import { TOPIC, withBrokers } from '../../load/resilience/group.ts'
import type { SendResult } from '../../load/send-load.ts'
import { TailThread } from '../../load/tail-thread.ts'
import type { Scenario } from '../scenario.ts'
import {
  closedResults,
  measurePeak,
  measureRate,
  openResults,
  QUEUES,
  type Target,
  target,
} from './measure-send.ts'

const CONSUMERS = 5
/** The part of the peak without consumers at which the second load sends. */
const KEPT_SHARE = 0.6

export const scenario: Scenario = {
  title: 'peak without consumers, and with five that read new messages of all eight queues',
  plots: [
    { title: 'Peak by readers', x: 'readers of a message', figures: ['acknowledgedPerSecond'] },
  ],
  run: (context) =>
    withBrokers({ nodes: 3, settings: {}, queues: QUEUES }, async (cluster) => {
      const to = target(cluster.addressOf(await cluster.leader()), TOPIC)
      const group = 'three replicas'
      context.show('no consumers')
      const alone = await measurePeak(to, context)
      context.point({ group, at: 0, label: 'no consumers', figures: closedResults(alone) })
      const rate = alone.acknowledgedPerSecond * KEPT_SHARE
      for (const { at, who, isGroup } of READERS) {
        context.show(who)
        const { sent, ...read } = await tailed(to, isGroup, () => measurePeak(to, context))
        const figures = { ...closedResults(sent), ...read }
        context.point({ group, at, label: who, figures })
        context.ratio(`rate with ${who} / without consumers`, share(sent, alone))
        const label = `${who}, ${KEPT_SHARE * 100} % of the peak`
        context.show(label)
        const paced = await tailed(to, isGroup, () => measureRate(to, rate, context))
        const { sent: due, ...readThen } = paced
        context.point({
          group: 'three replicas, open loop',
          at,
          label,
          figures: { ...openResults(rate, due), ...readThen },
        })
        context.ratio(`part read by the slowest consumer: ${label}`, paced.slowestShare)
      }
    }),
}

const READERS = [
  { at: 1, who: `a group of ${CONSUMERS}`, isGroup: true },
  { at: CONSUMERS, who: `${CONSUMERS} that each read all`, isGroup: false },
]

interface Tailed {
  readonly sent: SendResult
  /** Messages that all consumers together read per second. */
  readonly readPerSecond: number
  /** The part of a queue's messages that its slowest reader had read when the load ended. */
  readonly slowestShare: number
}

async function tailed(
  { address }: Target,
  isGroup: boolean,
  load: () => Promise<SendResult>,
): Promise<Tailed> {
  const options = { address, topic: TOPIC, queues: QUEUES, connections: CONSUMERS, isGroup }
  const tail = await TailThread.start(options)
  const startedMs = performance.now()
  const sent = await load()
  // On a busy machine a short load can end before the first pull returns.
  if (sent.acknowledged > 0) await tail.counts()
  const seconds = (performance.now() - startedMs) / 1000
  const counts = await tail.end()
  const read = counts.reduce((sum, count) => sum + count, 0)
  return {
    sent,
    readPerSecond: read / seconds,
    slowestShare: (Math.min(...counts) * QUEUES) / sent.acknowledged,
  }
}

function share(a: SendResult, b: SendResult): number {
  return a.acknowledgedPerSecond / b.acknowledgedPerSecond
}
