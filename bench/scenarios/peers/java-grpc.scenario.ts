/**
 * Compares the servers' CPU time per message under RocketMQ's Java gRPC clients. The systems run
 * one after the other, because even idle JVMs take CPU time.
 *
 * The producer has up to 256 sends in flight, and the consumer is at most 2,048 messages behind.
 */
import { medians } from '../../reports/median.ts'
import type { Context, MetricsSnapshot, Scenario } from '../scenario.ts'
import {
  JAVA_LOADS,
  type JavaFlow,
  startApacheJavaFlow,
  startOwnJavaFlow,
  UNLIMITED,
} from './java-flow.ts'

/** The part of `--warm` for RingLedger, where only the clients need a long warm-up. */
const OWN_WARM_SHARE = 1 / 3

export const scenario: Scenario = {
  title:
    'Java gRPC producer and push consumer: one replica against an Apache 5.5.0 broker and proxy',
  plots: [],
  run: async (context) => {
    const { settings, warmSeconds } = context
    const startOwn = () => startOwnJavaFlow({ settings })
    const ours = await measure('RingLedger', startOwn, warmSeconds * OWN_WARM_SHARE, context)
    const theirs = await measure('Apache RocketMQ', startApacheJavaFlow, warmSeconds, context)
    for (const [at, { name }] of JAVA_LOADS.entries()) {
      const ratio = (theirs[at]?.allUs ?? Number.NaN) / (ours[at]?.allUs ?? Number.NaN)
      context.ratio(`${name}: CPU time, Apache / RingLedger`, ratio)
    }
  },
}

/** Returns the medians of each load. */
async function measure(
  system: string,
  start: () => Promise<JavaFlow>,
  warmSeconds: number,
  context: Context,
): Promise<MetricsSnapshot[]> {
  context.show(`${system}: starting and warming up`)
  const flow = await start()
  try {
    // At least the start of the clients must not be measured.
    await flow.measure(Math.max(1, warmSeconds), UNLIMITED)
    const results: MetricsSnapshot[] = []
    for (const [at, { name, perSecond }] of JAVA_LOADS.entries()) {
      const rounds: MetricsSnapshot[] = []
      for (let round = 1; round <= context.rounds; round++) {
        context.show(`${system}, ${name}: round ${round}`)
        rounds.push(await flow.measure(context.seconds, perSecond))
      }
      const figures = medians(rounds)
      context.point({ group: system, at, label: name, figures })
      results.push(figures)
    }
    return results
  } finally {
    await flow.stop()
  }
}
