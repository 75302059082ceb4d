/**
 * The cost of a very long log, without the disk space for it. A replica's memory use and start-up
 * time depend on the number of its files. So all files are smaller by one factor, and the replica
 * has the tables of a log that is longer by that factor.
 */
import { fill } from '../load/fill.ts'
import { TOPIC, withBrokers } from '../resilience/group.ts'
import { CHANGING_KEY, sendTemplate } from '../resilience/send-connection.ts'
import type { Scenario } from '../suite/scenario.ts'
import { costPlots, measureCost } from './cost.ts'

const QUEUES = 8
const BODY_BYTES = 1_024
const FACTOR = 32
const GIGABYTES: readonly number[] = [1, 30, 100, 300]
const MESSAGES_A_GIGABYTE = 1e9 / BODY_BYTES / FACTOR
const SMALL_FILES = {
  mappedFileSizeCommitLog: String(2 ** 30 / FACTOR),
  mappedFileSizeConsumeQueue: String(6_000_000 / FACTOR),
  maxHashSlotNum: String(5_000_000 / FACTOR),
  maxIndexNum: String(20_000_000 / FACTOR),
}

export const scenario: Scenario = {
  title:
    'throughput, memory and start with as many files as a log of up to 300 GB has, one replica',
  plots: costPlots('GB that the files stand for'),
  run: (context) =>
    withBrokers({ nodes: 1, settings: SMALL_FILES, queues: QUEUES }, async (cluster) => {
      const templates = Array.from({ length: QUEUES }, (_, queueId) => {
        const place = { topic: TOPIC, queues: QUEUES, queueId, bodyBytes: BODY_BYTES }
        return sendTemplate({ ...place, properties: CHANGING_KEY })
      })
      let messages = 0
      for (const gigabytes of context.quick ? [1] : GIGABYTES) {
        context.show(`as ${gigabytes} GB`)
        const address = cluster.addressOf(await cluster.leader())
        const missing = Math.max(0, Math.round(gigabytes * MESSAGES_A_GIGABYTE) - messages)
        messages += await fill(address, templates, missing, () => {})
        const figures = await measureCost(cluster, templates, context)
        messages += Math.round((figures.acknowledgedPerSecond ?? 0) * context.seconds)
        const at = Math.round(messages / MESSAGES_A_GIGABYTE)
        context.point({ group: 'one replica', at, label: `as ${at} GB`, figures })
      }
    }),
}
