/**
 * Asks the relay at a group address which replicas it reaches. Clients notice nothing of a replica
 * that it cannot use, until that replica is elected. Of several relays, one responds.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { parseJsonBody, RequestCode } from '@ringledger/protocol'
import type { RelayStatus } from '@ringledger/protocol/internal'
import type { Admin } from '../client/admin.ts'
import { AdminError } from '../client/errors.ts'
import { answerOf, factOrDenial } from '../client/fact.ts'
import type { ClusterFacts, Finding, NodeFacts, RelayGap } from './facts.ts'
import { responds } from './group-state.ts'

/** Long enough for a relay to find a replica that has just started. */
const RETRY_MS = 2_000

type Replicas = RelayStatus['replicas']

/** The running replicas that a relay twice cannot use. One that is down has its own finding. */
export async function relayGapsOf(
  admin: Admin,
  addresses: readonly { readonly broker: string; readonly address: string }[],
  nodes: readonly NodeFacts[],
): Promise<RelayGap[]> {
  const running = new Set(nodes.filter(responds).map(({ address }) => address))
  const gapsAt = async (broker: string, relay: string): Promise<RelayGap[]> => {
    // Any other kind of group address leads to a broker, which rejects the request.
    const replicas = answerOf(await factOrDenial(replicasOfRelay(admin, relay))) ?? []
    return replicas.flatMap(({ address, state }) =>
      running.has(address) && (state === 'unreachable' || state === 'unsupported')
        ? { broker, relay, address, state }
        : [],
    )
  }
  const gaps = addresses.map(async ({ broker, address }) => {
    if ((await gapsAt(broker, address)).length === 0) return []
    await sleep(RETRY_MS)
    return await gapsAt(broker, address)
  })
  return (await Promise.all(gaps)).flat()
}

async function replicasOfRelay(admin: Admin, address: string): Promise<Replicas> {
  const { body } = await admin.invokeBroker(address, { code: RequestCode.GET_RELAY_STATUS })
  try {
    const { replicas } = parseJsonBody(body) as RelayStatus
    return replicas.map(({ address, state }) => ({ address, state }))
  } catch {
    throw new AdminError(`${address} sent an invalid relay status`)
  }
}

export function findRelayGaps({ relayGaps = [] }: ClusterFacts): Finding[] {
  return relayGaps.map(({ broker, relay, address, state }) => ({
    kind: 'relayCutOff',
    problem: `the relay at ${relay} ${state === 'unreachable' ? 'does not reach' : 'is rejected by'} the replica ${address} of ${broker}. Its clients cannot send while that replica is the leader`,
    advice:
      state === 'unreachable'
        ? "allow connections from the relay's host to that address, and check the relay's log"
        : 'upgrade that replica to 0.6.0 or later',
    broker,
  }))
}
