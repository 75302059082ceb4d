/**
 * Reads the name servers' records of broker groups, including those whose replicas are all down.
 */

import { maxOf } from '@ringledger/base'
import {
  asJsonObject,
  KNOWN_BROKERS_NAMESPACE,
  type KnownBroker,
  parseJsonBody,
  parseKnownBroker,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import type { Admin, AdminRequest } from '../client/admin.ts'

/** By broker name. */
export type KnownBrokers = ReadonlyMap<string, KnownBroker>

/** Apache's name servers keep no such records. */
const REQUEST: AdminRequest = {
  code: RequestCode.GET_KVLIST_BY_NAMESPACE,
  ext: { namespace: KNOWN_BROKERS_NAMESPACE },
  accept: [ResponseCode.QUERY_NOT_FOUND],
}

/** The merged records of all name servers. */
export async function knownBrokers(admin: Admin, cluster?: string): Promise<KnownBrokers> {
  const each = await admin.invokeEachNameServer(REQUEST)
  return merged(
    each.flatMap(({ response }) => response ?? []),
    cluster,
  )
}

/** The same without waiting for a late name server, for notes on which no change depends. */
export async function promptlyKnownBrokers(admin: Admin, cluster?: string): Promise<KnownBrokers> {
  return merged(await admin.invokePromptNameServers(REQUEST), cluster)
}

function merged(responses: readonly RemotingCommand[], cluster: string | undefined): KnownBrokers {
  const known = new Map<string, KnownBroker>()
  for (const response of responses) {
    if (response.body.length === 0) continue
    const { table } = asJsonObject(parseJsonBody(response.body), 'the known brokers')
    for (const [name, text] of Object.entries(asJsonObject(table ?? {}, 'table'))) {
      const broker = parseKnownBroker(String(text))
      if (broker === undefined || (cluster !== undefined && broker.cluster !== cluster)) continue
      known.set(name, joined(known.get(name), broker))
    }
  }
  return known
}

/** The broker groups of the cluster that the name servers know, but no longer list. */
export async function downBrokerGroups(
  admin: Admin,
  group: { readonly name: string; readonly cluster: string },
  others: readonly { readonly name: string }[],
): Promise<string[]> {
  const known = [...(await knownBrokers(admin, group.cluster)).keys()]
  return known.filter((name) => ![group, ...others].some((broker) => broker.name === name))
}

function joined(first: KnownBroker | undefined, second: KnownBroker): KnownBroker {
  if (first === undefined) return second
  const members = { ...first.members, ...second.members }
  const times = [first.goneAtMs, second.goneAtMs].filter((time) => time !== undefined)
  const gone = times.length === 0 ? {} : { goneAtMs: maxOf(times) }
  const sites = (first.sites ?? second.sites) && { sites: { ...first.sites, ...second.sites } }
  const fenced = [...(first.fenced ?? []), ...(second.fenced ?? [])]
  return {
    cluster: second.cluster,
    members,
    ...sites,
    ...(fenced.length > 0 && { fenced }),
    ...gone,
  }
}
