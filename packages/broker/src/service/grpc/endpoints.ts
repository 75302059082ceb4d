/**
 * The replica addresses that routes advertise to gRPC clients. Where the registered addresses may
 * be unreachable (behind Docker port mapping, a NodePort or NAT), clients keep the endpoints
 * through which they connected.
 */

import { isIPv4, isIPv6 } from 'node:net'
import { canonicalHost, formatHostPort } from '@ringledger/base'
import type { ProtoDraft } from '@ringledger/grpc'

const IPV4 = 1
const IPV6 = 2
const DOMAIN_NAME = 3

export interface Address {
  readonly host: string
  readonly port: number
}

export function addressOf(text: string): Address {
  const at = text.lastIndexOf(':')
  return canonicalAddress({ host: text.slice(0, at), port: Number(text.slice(at + 1)) })
}

/** Clients name an IPv6 address as their configuration spells it. */
export function canonicalAddress({ host, port }: Address): Address {
  return { host: canonicalHost(host), port }
}

/**
 * The Node.js client joins all addresses with commas and resolves the result as one name, which
 * fails. With gRPC's `ipv4:` or `ipv6:` prefix it is parsed as a list.
 */
export function forNodeJs(addresses: readonly Address[]): readonly Address[] {
  const last = addresses.at(-1)
  if (last === undefined || addresses.length === 1) return addresses
  const scheme = schemeOf(addresses)
  if (scheme === DOMAIN_NAME) return addresses.slice(0, 1)
  const list = addresses.map(formatHostPort).join(',').replace(/:\d+$/, '')
  return [{ host: `${scheme === IPV4 ? 'ipv4' : 'ipv6'}:${list}`, port: last.port }]
}

export function endpointsOf(addresses: readonly Address[]): ProtoDraft<'Endpoints'> {
  const [first] = addresses
  // While the replicas change their IP version, one scheme cannot describe them all.
  if (first !== undefined && isIPv6(first.host) && schemeOf(addresses) !== IPV6) {
    return endpointsOf(addresses.filter(({ host }) => isIPv6(host)))
  }
  const scheme = schemeOf(addresses)
  if (scheme === IPV6) {
    // Clients append a colon and the port to the host, and pass that to gRPC.
    return { scheme, addresses: addresses.map(({ host, port }) => ({ host: `[${host}]`, port })) }
  }
  // Clients take one address if it is a name.
  return { scheme, addresses: scheme === DOMAIN_NAME ? addresses.slice(0, 1) : addresses }
}

function schemeOf(addresses: readonly Address[]): number {
  if (addresses.every(({ host }) => isIPv4(host))) return IPV4
  return addresses.every(({ host }) => isIPv6(host)) ? IPV6 : DOMAIN_NAME
}

/**
 * The replica addresses for a client that connected through `asked`. `brokers` has the addresses of
 * every broker group of the topic, each with its leader first.
 */
export function addressesFor(
  broker: readonly Address[],
  brokers: readonly (readonly Address[])[],
  asked: readonly Address[],
): readonly Address[] {
  const isKnown = ({ host, port }: Address): boolean =>
    brokers.some((members) => members.some((one) => one.host === host && one.port === port))
  // With several broker groups, the client's endpoints cannot represent all of them.
  if (asked.length === 0 || brokers.length !== 1 || asked.some(isKnown)) return broker
  return asked
}
