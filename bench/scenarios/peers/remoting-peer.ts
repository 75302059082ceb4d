/**
 * Measures systems that speak RocketMQ's protocol, RingLedger and Apache RocketMQ, with the same
 * load.
 */

import { measureCatchUp } from '../../load/flow/catch-up.ts'
import type { Broker } from '../../load/flow/consumer-group.ts'
import { measureFlow } from '../../load/flow/flow.ts'
import { pullAll } from '../../load/pull-load.ts'
import { sendTemplates } from '../../load/resilience/send-connection.ts'
import { sendLoad } from '../../load/send-load.ts'
import { closedResults } from '../cluster/measure-send.ts'
import type { RunningFlowPeer } from './peer.ts'

export const QUEUES = 8
const WARM = { connections: 4, window: 64, warmupSeconds: 0 }
const SETTLE_SECONDS = 1
/** The same for every system, however many messages it has stored. */
const READ_BACK = { queues: QUEUES, connections: 4, lastOfQueue: 12_500 }
const WARM_BODY_BYTES = 1024

/**
 * `pid` is the leader's process. `topic` has {@link QUEUES} queues. `pull` and `catchUp` use
 * neither signatures nor TLS, so a broker with users has no `pull`.
 */
export function remotingPeer(
  leader: Broker,
  pid: number,
  topic: string,
  stop: () => Promise<void>,
): RunningFlowPeer {
  const { address, access } = leader
  return {
    warm: async (seconds) => {
      const templates = sendTemplates(topic, WARM_BODY_BYTES, QUEUES, 1, access?.credentials)
      await sendLoad({ ...WARM, address, access, templates, seconds })
    },
    send: async ({ connections, window, bodyBytes }, seconds) => {
      const templates = sendTemplates(topic, bodyBytes, QUEUES, 1, access?.credentials)
      const load = { address, access, templates, connections, window, seconds }
      return closedResults(await sendLoad({ ...load, warmupSeconds: SETTLE_SECONDS }))
    },
    ...(!access?.credentials && { pull: () => pullAll({ ...READ_BACK, address, topic }) }),
    flow: (load, kind) => measureFlow(leader, { ...load, kind }),
    catchUp: (load) => measureCatchUp(leader, pid, load),
    stop,
  }
}
