/** Compares with NATS JetStream, another replicated log, which is written in Go. */
import type { Scenario } from '../suite/scenario.ts'
import { nats } from './nats.ts'
import { measurePeers } from './peer.ts'
import { RINGLEDGER, RINGLEDGER_ASYNC } from './ringledger.ts'

export const scenario: Scenario = {
  title: 'NATS JetStream with three replicas, both systems with syncs and both without: sends',
  plots: [],
  run: async (context) => {
    await measurePeers([RINGLEDGER, nats({ syncAlways: true })], context)
    await measurePeers([RINGLEDGER_ASYNC, nats({ syncAlways: false })], context)
  },
}
