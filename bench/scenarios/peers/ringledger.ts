/**
 * RingLedger: a broker group of three replicas, with default settings unless options change them.
 */
import { BROKER_NAME } from '../../../test/harness/cluster.ts'
import { slowReads } from '../../load/disk/emulated-disk.ts'
import { startBroker } from '../../load/kinds/broker.ts'
import { startGroup, TOPIC } from '../../load/resilience/group.ts'
import type { Options } from '../scenario.ts'
import type { FlowPeer } from './peer.ts'
import { QUEUES, remotingPeer } from './remoting-peer.ts'

type BrokerOptions = Pick<Options, 'settings' | 'readDelayUs' | 'checkout'>

export function ringLedger({ settings, readDelayUs, checkout }: BrokerOptions): FlowPeer {
  return {
    name: 'RingLedger',
    warmShare: 0.2,
    start: async () => {
      const cluster = await startGroup({
        nodes: 3,
        settings,
        queues: QUEUES,
        environment: readDelayUs === 0 ? {} : slowReads(readDelayUs),
        ...(checkout !== undefined && { checkout: () => checkout }),
      })
      const id = await cluster.leader()
      const leader = { address: cluster.addressOf(id), brokerName: BROKER_NAME }
      return remotingPeer(leader, cluster.pidOf(id), TOPIC, () => cluster.stop())
    },
  }
}

export const SECURED_RINGLEDGER: FlowPeer = {
  ...ringLedger({ settings: {}, readDelayUs: 0 }),
  start: async () => {
    const broker = await startBroker({ mode: 'secured', nodes: 3 })
    return remotingPeer(broker, broker.pid, TOPIC, broker.stop)
  },
}
