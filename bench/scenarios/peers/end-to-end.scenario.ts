/** Compares end-to-end latency with Apache RocketMQ and NATS JetStream. */
import { END_TO_END_PARAMETERS, END_TO_END_PLOTS, measureEndToEnd } from '../../load/flow/cases.ts'
import type { Scenario } from '../scenario.ts'
import { comparedSystems } from './systems.ts'

export const scenario: Scenario = {
  title: 'Apache RocketMQ 5.5.0 and NATS JetStream: end-to-end latency and fan-out',
  plots: END_TO_END_PLOTS,
  parameters: END_TO_END_PARAMETERS,
  run: (context) => measureEndToEnd(comparedSystems(context), context),
}
