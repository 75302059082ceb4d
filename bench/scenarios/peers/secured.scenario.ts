/**
 * Compares three replicas of each system with its own authentication, TLS to the clients, and TLS
 * between the replicas. The load has an ordinary user with permissions.
 */
import { measureLatencyAndSends } from '../../load/flow/cases.ts'
import type { Scenario } from '../scenario.ts'
import { SECURED_RINGLEDGER } from './ringledger.ts'
import { systemsWith } from './systems.ts'

export const scenario: Scenario = {
  title: 'sends and end-to-end latency with users and TLS, beside Apache RocketMQ and NATS',
  plots: [],
  run: (context) => {
    const peers = context.systems.map((name) => systemsWith(true)[name])
    return measureLatencyAndSends([SECURED_RINGLEDGER, ...peers], context)
  },
}
