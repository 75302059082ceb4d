/**
 * Under which addresses gRPC clients find the members of a broker. Owns the rule that clients stay
 * with the addresses by which they came where those that brokers register lead nowhere for them:
 * behind Docker's ports, a NodePort or NAT.
 */
import { isIPv4, isIPv6 } from 'node:net'
import type { ProtoDraft } from '../../shared/grpc/schema.ts'

const IPV4 = 1
const IPV6 = 2
const DOMAIN_NAME = 3

export interface Address {
  readonly host: string
  readonly port: number
}

export function addressOf(text: string): Address {
  const at = text.lastIndexOf(':')
  return { host: text.slice(0, at).replace(/^\[|\]$/g, ''), port: Number(text.slice(at + 1)) }
}

/**
 * The client for Node.js joins host and port of all addresses with commas, and looks up the result
 * as one name, which fails. With gRPC's own word for a list in front, it finds all of them.
 */
export function forNodeJs(addresses: readonly Address[]): readonly Address[] {
  const last = addresses.at(-1)
  if (last === undefined || addresses.length === 1) return addresses
  if (schemeOf(addresses) !== IPV4) return addresses.slice(0, 1)
  const others = addresses.slice(0, -1).map(({ host, port }) => `${host}:${port}`)
  return [{ host: `ipv4:${[...others, last.host].join(',')}`, port: last.port }]
}

export function endpointsOf(addresses: readonly Address[]): ProtoDraft<'Endpoints'> {
  const scheme = schemeOf(addresses)
  // Clients take one address if it is a name.
  return { scheme, addresses: scheme === DOMAIN_NAME ? addresses.slice(0, 1) : addresses }
}

function schemeOf(addresses: readonly Address[]): number {
  if (addresses.every(({ host }) => isIPv4(host))) return IPV4
  return addresses.every(({ host }) => isIPv6(host)) ? IPV6 : DOMAIN_NAME
}

/**
 * The members' addresses for a client that came by `asked`; `brokers` has those of every broker of
 * the topic, each with its leader first.
 */
export function addressesFor(
  broker: readonly Address[],
  brokers: readonly (readonly Address[])[],
  asked: readonly Address[],
): readonly Address[] {
  const isKnown = ({ host, port }: Address): boolean =>
    brokers.some((members) => members.some((one) => one.host === host && one.port === port))
  // With several brokers, one of those addresses cannot stand for all.
  if (asked.length === 0 || brokers.length !== 1 || asked.some(isKnown)) return broker
  return asked
}
