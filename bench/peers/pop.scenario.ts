/**
 * Compares with Apache RocketMQ how fast consumers pop messages and acknowledge each one, and what
 * that costs the servers. Both systems have the same messages, and run one after the other.
 */
import { fill } from '../load/fill.ts'
import { type PopLoadResult, type PopResults, popLoad, popResults } from '../load/pop-load.ts'
import { readable } from '../load/pull-load.ts'
import { sendLoad } from '../load/send-load.ts'
import { createTopics } from '../load/topics.ts'
import { sendTemplates } from '../resilience/send-connection.ts'
import { median } from '../suite/median.ts'
import type { Context, Scenario } from '../suite/scenario.ts'
import { POP_SERVERS, type PopServer } from './pop-servers.ts'

const TOPIC = 'PopLoad'
const QUEUES = 8
const CONSUMERS = 16
const BODY_BYTES = 1024
const MESSAGES = 20_000
const FIRST_SENDS = { connections: 4, window: 16, warmupSeconds: 0 }
const QUICK_MESSAGES = 1_000

export const scenario: Scenario = {
  title: 'Apache RocketMQ 5.5.0: consumers pop 32 messages at a time and acknowledge each one',
  plots: [],
  run: async (context) => {
    const rates: number[] = []
    const costs: number[] = []
    for (let round = 1; round <= context.rounds; round++) {
      const measured: PopResults[] = []
      for (const [name, start] of Object.entries(POP_SERVERS)) {
        context.show(`round ${round} of ${context.rounds}, ${name}`)
        const server = await start(QUEUES)
        try {
          const figures = await measure(server, context)
          context.point({ group: name, at: round, label: `round ${round}`, figures })
          measured.push(figures)
        } finally {
          await server.stop()
        }
      }
      const [ours, theirs] = measured as [PopResults, PopResults]
      rates.push(ours.acknowledgedPerSecond / theirs.acknowledgedPerSecond)
      costs.push(theirs.serverProcessorUs / ours.serverProcessorUs)
    }
    context.ratio('messages per second, RingLedger / Apache', median(rates))
    context.ratio('processor time of the servers, Apache / RingLedger', median(costs))
  },
}

/** Each group gets all messages. The first ones only warm the server up. */
async function measure(server: PopServer, context: Context): Promise<PopResults> {
  const { quick, warmSeconds, seconds } = context
  const { address } = server
  await createTopics(address, [TOPIC], QUEUES)
  const templates = sendTemplates(TOPIC, BODY_BYTES, QUEUES)
  // A Java virtual machine that has just started may need seconds for the first messages.
  await sendLoad({ ...FIRST_SENDS, address, templates, seconds: Math.max(1, warmSeconds / 2) })
  const messages = await fill(address, templates, quick ? QUICK_MESSAGES : MESSAGES, () => {})
  await readable({ address, topic: TOPIC, queues: QUEUES, connections: 1 }, messages)
  const source = { ...server, topic: TOPIC, isBatched: false, consumers: CONSUMERS, messages }
  const popFor = async (limitSeconds: number, name: string): Promise<PopLoadResult[]> => {
    const results: PopLoadResult[] = []
    const endMs = performance.now() + limitSeconds * 1_000
    do results.push(await popLoad({ ...source, group: `${name}-${results.length}` }))
    while (performance.now() < endMs)
    return results
  }
  await popFor(warmSeconds, 'warming')
  return popResults(await popFor(seconds, 'measured'))
}
