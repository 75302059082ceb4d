/** Compares with Apache Kafka, which people pick for messages in batches. */
import type { Scenario } from '../suite/scenario.ts'
import { KAFKA } from './kafka.ts'
import { BATCHES, measurePeers } from './peer.ts'
import { RINGLEDGER } from './ringledger.ts'

export const scenario: Scenario = {
  title:
    'Apache Kafka 4.3 with three replicas and acks=all, which does not sync: messages in batches',
  plots: [],
  run: (context) => measurePeers([RINGLEDGER, KAFKA], context, [BATCHES]),
}
