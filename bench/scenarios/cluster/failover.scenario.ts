/** Kills the leader under load, once in each round. */
import { FAILOVER, reportGaps } from '../../load/resilience/gaps.ts'
import type { Scenario } from '../scenario.ts'

export const scenario: Scenario = {
  title: 'time without acknowledgements when the leader is killed, at 2,000 messages per second',
  plots: [],
  parameters: { check: 'false' },
  run: (context) => reportGaps(FAILOVER, context),
}
