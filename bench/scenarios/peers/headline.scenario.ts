/** The main comparisons with other systems, from one run. */
import { HEADLINE_PLOTS, measureHeadline } from '../../load/flow/cases.ts'
import type { Scenario } from '../scenario.ts'
import { comparedSystems } from './systems.ts'

export const scenario: Scenario = {
  title:
    'Apache RocketMQ 5.5.0 and NATS JetStream: sends, delivery, fan-out and backlogs in one run',
  plots: HEADLINE_PLOTS,
  run: (context) => measureHeadline(comparedSystems(context), context),
}
