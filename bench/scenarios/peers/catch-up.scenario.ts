/** Compares catch-up reads with Apache RocketMQ and NATS JetStream. */
import { CATCH_UP_PLOTS, measureCatchUps } from '../../load/flow/cases.ts'
import type { Scenario } from '../scenario.ts'
import { comparedSystems } from './systems.ts'

export const scenario: Scenario = {
  title: 'Apache RocketMQ 5.5.0 and NATS JetStream: a live topic beside a backlog reader',
  plots: CATCH_UP_PLOTS,
  run: (context) => measureCatchUps(comparedSystems(context), context),
}
