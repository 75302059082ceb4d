/**
 * Catch-up reads of RingLedger alone; `peers catch-up` compares them.
 *
 * `--consumer` applies to both live consumers and readers. A consumer group has 8 POP or gRPC
 * consumers, or one with more than 8 `--readers`; they acknowledge each response with one request.
 * Readers start at evenly spaced offsets. `--read-delay-us` also delays reads from the page cache,
 * and lets reads overlap. The run fails if a live message is missing, if a reader skips an offset,
 * or if the readers stall before the end of the backlog.
 */
import { CATCH_UP_PLOTS, measureCatchUps } from '../../load/flow/cases.ts'
import { ringLedger } from '../peers/ringledger.ts'
import type { Scenario } from '../scenario.ts'

export const scenario: Scenario = {
  title: 'end-to-end latency of a live topic, alone and while other consumers read a backlog',
  plots: CATCH_UP_PLOTS,
  run: (context) => measureCatchUps([ringLedger(context)], context),
}
