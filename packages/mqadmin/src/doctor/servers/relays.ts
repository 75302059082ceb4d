/**
 * Asks the relay at a group address which servers it reaches. Clients notice nothing of a replica
 * that it cannot use until that replica is elected, nor of name servers until the relay restarts.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { visible } from '@ringledger/base'
import { RejectedError } from '../../client/errors.ts'
import { answerOf, factOrDenial } from '../../client/fact.ts'
import { relayStatus } from '../../queries/relay-status.ts'
import type { ClusterFacts, Finding, NodeFacts, RelayGap } from '../facts/facts.ts'
import { responds } from '../facts/group-state.ts'
import type { Inquiry } from '../facts/inquiry.ts'

/** Long enough for a relay to find a server that has just started. */
const RETRY_MS = 2_000

/** The running servers that a relay twice cannot use. One that is down has its own finding. */
export async function relayGapsOf(
  inquiry: Inquiry,
  addresses: readonly { readonly broker: string; readonly address: string }[],
  nodes: readonly NodeFacts[],
): Promise<RelayGap[]> {
  const running = new Set(nodes.filter(responds).map(({ address }) => address))
  const gapsAt = async (broker: string, relay: string): Promise<RelayGap[]> => {
    const fact = await factOrDenial(relayStatus(inquiry.admin, relay))
    const status = answerOf(fact)
    // A relay without a name server cannot check the caller, and names the cause in its rejection.
    const rejection = fact.kind !== 'answered' && fact.error instanceof RejectedError && fact.error
    const problem = rejection ? rejection.ext.nameServerProblem : status?.nameServerProblem
    const gaps = (status?.replicas ?? []).flatMap(({ address, state }): RelayGap | [] =>
      running.has(address) && (state === 'unreachable' || state === 'unsupported')
        ? { broker, relay, address, state }
        : [],
    )
    return problem ? [...gaps, { broker, relay, state: 'noNameServer', problem }] : gaps
  }
  const gaps = addresses.map(async ({ broker, address }) => {
    if ((await gapsAt(broker, address)).length === 0) return []
    await sleep(RETRY_MS)
    return await gapsAt(broker, address)
  })
  return (await Promise.all(gaps)).flat()
}

export function findRelayGaps({ relayGaps = [] }: ClusterFacts): Finding[] {
  return relayGaps.map((gap) => ({ kind: 'relayCutOff', ...describe(gap), broker: gap.broker }))
}

function describe(gap: RelayGap): Pick<Finding, 'problem' | 'advice'> {
  const { broker, relay, state } = gap
  if (state === 'noNameServer') {
    return {
      problem: `the relay at ${relay} reports that ${visible(gap.problem)}. It finds no new replica of ${broker}, and after a restart it serves no client`,
      advice:
        "check the relay's -n and its host's firewall. If the name servers require TLS, restart the relay with tls.enable=true",
    }
  }
  return {
    problem: `the relay at ${relay} ${state === 'unreachable' ? 'does not reach' : 'is rejected by'} the replica ${gap.address} of ${broker}. Its clients cannot send while that replica is the leader`,
    advice:
      state === 'unreachable'
        ? "allow connections from the relay's host to that address, and check the relay's log"
        : 'check that the address leads to a replica of RingLedger 0.7.0 or later',
  }
}
