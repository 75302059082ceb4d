/** Transfers leadership under load as `mqadmin electMaster` does, once in each round. */
import { reportGaps, TRANSFER } from '../../load/resilience/gaps.ts'
import type { Scenario } from '../scenario.ts'

export const scenario: Scenario = {
  title: 'time without acknowledgements at a leadership transfer, at 5,000 messages per second',
  plots: [],
  parameters: { check: 'false' },
  run: (context) => reportGaps(TRANSFER, context),
}
