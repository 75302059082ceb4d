/** End-to-end latency of RingLedger alone; `peers end-to-end` compares it. */
import { END_TO_END_PARAMETERS, END_TO_END_PLOTS, measureEndToEnd } from '../../load/flow/cases.ts'
import { ringLedger } from '../peers/ringledger.ts'
import type { Scenario } from '../scenario.ts'

export const scenario: Scenario = {
  title: 'latency from producer to consumer at fixed throughputs, and with 1 to 16 consumer groups',
  plots: END_TO_END_PLOTS,
  parameters: END_TO_END_PARAMETERS,
  run: (context) => measureEndToEnd([ringLedger(context)], context),
}
