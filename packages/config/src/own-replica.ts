/**
 * Finds this host in `dLegerPeers`, so that one configuration file serves all replicas. The match
 * must be unique: replicas that share a host need an explicit `dLegerSelfId`.
 */

import { isIP } from 'node:net'
import { canonicalHost } from '@ringledger/base'
import { parsePeers } from '@ringledger/settings'
import type { ConfigEnvironment } from './environment.ts'

interface MemberKeys {
  readonly dLegerPeers: string
  readonly dLegerSelfId: string
  readonly brokerIP1: string
  readonly namesrvAddr: string
}

/**
 * Fills in a missing `dLegerSelfId`, and with it a missing `brokerIP1`. A replica with an explicit
 * id keeps RocketMQ's default for the advertised address.
 */
export function asOwnReplica<Keys extends MemberKeys>(
  keys: Keys,
  environment: ConfigEnvironment,
): Keys {
  if (keys.dLegerSelfId !== '' || keys.dLegerPeers === '') return keys
  const peers = parsePeers(keys.dLegerPeers)
  if (typeof peers === 'string') return keys
  const named = peers.filter(({ host }) => namesThisHost(host, environment))
  const isResolved = named.length === 0
  const here = isResolved ? peers.filter(({ host }) => leadsHere(host, environment)) : named
  const [own] = here
  if (own === undefined || here.length > 1) return keys
  // On a host with both versions, IPv6 may be for replication only. The name servers show that.
  const clientsUseIpv6 = isIP(environment.address) === 6 || keys.namesrvAddr.includes('[')
  const isForClients =
    isResolved || isIP(own.host) === 4 || (isIP(own.host) === 6 && clientsUseIpv6)
  const brokerIP1 = keys.brokerIP1 || (isForClients ? own.host : '')
  return { ...keys, dLegerSelfId: own.id, brokerIP1 }
}

export function isHere(host: string, environment: ConfigEnvironment): boolean {
  return namesThisHost(host, environment) || leadsHere(host, environment)
}

/** On cloud machines, the name in DNS is rarely the host's own. */
function leadsHere(host: string, { addresses, lookUp }: ConfigEnvironment): boolean {
  if (isIP(host) !== 0 || lookUp === undefined) return false
  return lookUp(host).some((address) => addresses.includes(canonicalHost(address)))
}

/** A pod's host name is the first part of its name in the cluster. */
function namesThisHost(host: string, { addresses, hostName }: ConfigEnvironment): boolean {
  return (
    addresses.includes(canonicalHost(host)) || host === hostName || host.startsWith(`${hostName}.`)
  )
}
