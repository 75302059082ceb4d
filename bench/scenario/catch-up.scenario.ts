/** Catch-up reads of RingLedger alone; `peers catch-up` compares them. */
import { CATCH_UP_PLOTS, measureCatchUps } from '../flow/cases.ts'
import { ringLedger } from '../peers/ringledger.ts'
import type { Scenario } from '../suite/scenario.ts'

export const scenario: Scenario = {
  title: 'end-to-end latency of a live topic, alone and while other consumers read a backlog',
  plots: CATCH_UP_PLOTS,
  run: (context) => measureCatchUps([ringLedger(context)], context),
}
