/** The systems whose consumers are compared, by their names in `--systems`. */

import type { Context, SystemName } from '../scenario.ts'
import { apache } from './apache.ts'
import { nats } from './nats.ts'
import type { FlowPeer } from './peer.ts'
import { ringLedger } from './ringledger.ts'

export const SYSTEMS: Readonly<Record<SystemName, FlowPeer>> = {
  apache: { ...apache({ batchPush: true, version: '5.5.0' }), name: 'Apache RocketMQ 5.5' },
  'nats-synced': { ...nats({ syncAlways: true }), name: 'NATS JetStream, synced' },
  nats: { ...nats({ syncAlways: false }), name: 'NATS JetStream' },
}

/** RingLedger comes first. */
export function comparedSystems(context: Context): FlowPeer[] {
  return [ringLedger(context), ...context.systems.map((name) => SYSTEMS[name])]
}
