/**
 * Compares pulls with an SQL92 filter: one replica each, the same million messages, of which one in
 * a hundred passes. Each reads the whole topic several times, and the fastest reading counts, so
 * that a Java virtual machine has compiled its code.
 */
import { fill } from '../load/fill.ts'
import { FILTER, pricedTemplates } from '../load/filtered.ts'
import { type PullOptions, pullAll, readable } from '../load/pull-load.ts'
import { median } from '../suite/median.ts'
import type { Context, MetricsSnapshot, Scenario } from '../suite/scenario.ts'
import { apache } from './apache.ts'
import type { Peer } from './peer.ts'
import { QUEUES } from './remoting-peer.ts'
import { RINGLEDGER } from './ringledger.ts'

const MESSAGES = 1_000_000
const READINGS = 4
const CONNECTIONS = 4
const BODY_SIZES: readonly number[] = [128, 1024]

export const scenario: Scenario = {
  title: 'pulls with an SQL92 filter over a million messages, beside Apache RocketMQ',
  plots: [],
  run: async (context) => {
    for (const bodyBytes of BODY_SIZES) {
      const ratios: number[] = []
      for (let round = 1; round <= context.rounds; round++) {
        const [own, theirs] = [
          await measure(RINGLEDGER, bodyBytes, round, context),
          await measure(apache({ batchPush: true }), bodyBytes, round, context),
        ]
        ratios.push(own / theirs)
      }
      context.ratio(`${bodyBytes} B: scannedPerSecond, RingLedger / Apache`, median(ratios))
    }
  },
}

/** Returns the messages that were looked at in a second. */
async function measure(
  peer: Peer,
  bodyBytes: number,
  round: number,
  context: Context,
): Promise<number> {
  const place = `${peer.name}, bodies of ${bodyBytes} B`
  context.show(`${place}: starting`)
  const running = await peer.start()
  try {
    const { address, topic } = running.remoting ?? {}
    if (address === undefined || topic === undefined) throw new Error(`${peer.name} has no pulls`)
    const wanted = context.quick ? 10_000 : MESSAGES
    const templates = pricedTemplates(topic, bodyBytes, QUEUES)
    const written = await fill(address, templates, wanted, (count) =>
      context.show(`${place}: ${count} of ${wanted} written`),
    )
    const options = { address, topic, queues: QUEUES, connections: CONNECTIONS }
    await readable(options, written)
    const figures = await fastest({ ...options, filter: FILTER }, written, (reading) =>
      context.show(`${place}: reading ${reading} of ${READINGS}`),
    )
    const label = `${round}: ${peer.name}`
    context.point({ group: `bodies of ${bodyBytes} B`, at: round, label, figures })
    return figures.scannedPerSecond as number
  } finally {
    await running.stop()
  }
}

async function fastest(
  options: PullOptions,
  written: number,
  onReading: (reading: number) => void,
): Promise<MetricsSnapshot> {
  let best: MetricsSnapshot = { scannedPerSecond: 0 }
  for (let reading = 1; reading <= READINGS; reading++) {
    onReading(reading)
    const { messages, seconds } = await pullAll(options)
    const scannedPerSecond = written / seconds
    if (scannedPerSecond > (best.scannedPerSecond as number)) {
      best = { scannedPerSecond, seconds, foundMessages: messages, messages: written }
    }
  }
  return best
}
