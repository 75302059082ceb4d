/** Timers that are all due in the same second, on a new broker in each round. */

import { startBroker } from '../../load/kinds/broker.ts'
import { DUE_TIMERS, measureDueTimers, QUICK_TIMERS } from '../../load/kinds/due-timers.ts'
import { median, medians } from '../../reports/median.ts'
import { type MetricsSnapshot, numberParameter, type Scenario } from '../scenario.ts'

export const scenario: Scenario = {
  title: 'timers that are due in the same second: time until all are visible, and the live p99',
  plots: [],
  parameters: { timers: String(DUE_TIMERS) },
  run: async (context) => {
    const count = context.quick ? QUICK_TIMERS : Math.ceil(numberParameter(context, 'timers'))
    const { settings, checkout } = context
    const own = { label: 'this', options: { settings }, rounds: [] as MetricsSnapshot[] }
    const other = { label: 'other', options: { checkout }, rounds: [] as MetricsSnapshot[] }
    const sides = checkout === undefined ? [own] : [own, other]
    for (let round = 1; round <= context.rounds; round++) {
      for (const { label, options, rounds } of round % 2 === 1 ? sides : sides.toReversed()) {
        context.show(`${label} checkout, round ${round}`)
        const broker = await startBroker(options)
        const figures = await measureDueTimers(broker, count).finally(() => broker.stop())
        rounds.push(figures)
        context.point({ group: 'rounds', at: round, label: `${round}: ${label}`, figures })
      }
    }
    const group = `${count.toLocaleString('en-US')} timers`
    for (const [at, { label, rounds }] of sides.entries()) {
      context.point({ group, at, label, figures: medians(rounds) })
    }
    if (checkout === undefined) return
    const ratios = other.rounds.map(
      ({ visibleSeconds = 0 }, at) =>
        visibleSeconds / (own.rounds[at]?.visibleSeconds ?? Number.NaN),
    )
    context.ratio('time until all are visible, other / this', median(ratios))
  },
}
