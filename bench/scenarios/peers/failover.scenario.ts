/**
 * Compares the pause after `kill -9` of the leader with that of another checkout. They take turns,
 * and each round reverses the order. Election timeouts are random, so all pauses are pooled.
 */

import { FAILOVER, measureGaps, quantiles } from '../../load/resilience/gaps.ts'
import { median } from '../../reports/median.ts'
import { numberParameter, type Scenario } from '../scenario.ts'
import { type Baseline, baselinesOf, FAILOVER_MEASURE } from './best-release.ts'

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

export const scenario: Scenario = {
  title: 'another checkout of RingLedger: the pause when the leader is killed, in pairs',
  plots: [],
  parameters: { kills: '10' },
  run: async (context) => {
    const kills = context.quick ? 1 : numberParameter(context, 'kills')
    const [otherMs, ownMs]: [number[], number[]] = [[], []]
    const [baseline] = baselinesOf([FAILOVER_MEASURE], context.checkout) as [Baseline]
    const checkout = baseline.checkout()
    const sides = [
      { label: 'other', gapsMs: otherMs, brokers: { settings: {}, checkout } },
      { label: 'this', gapsMs: ownMs, brokers: { settings: context.settings } },
    ]
    for (let round = 0; round < context.rounds; round++) {
      for (const { gapsMs, brokers } of round % 2 === 0 ? sides : sides.toReversed()) {
        const { atEvents } = await measureGaps(FAILOVER, kills, { ...brokers, show: context.show })
        gapsMs.push(...atEvents)
      }
    }
    for (const [at, { label, gapsMs }] of sides.entries()) {
      const figures = { ...quantiles(gapsMs), meanMs: mean(gapsMs) }
      context.point({ group: 'pause at a failover', at, label, figures })
    }
    context.ratio('median pause, other / this', median(otherMs) / median(ownMs))
    context.ratio('mean pause, other / this', mean(otherMs) / mean(ownMs))
  },
}
