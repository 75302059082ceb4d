/**
 * Parses `dLegerPeers`: `n0-host:port;n1-host:port;…`. An id ends at the first `-`, so that host
 * names may contain dashes.
 */
import { checkSeparators, formatHostPort, parseHostPort, splitList } from '@ringledger/base'
import { checkNodeId } from './value-checks.ts'

/** A replica of the broker group, from `dLegerPeers`. */
export interface PeerAddress {
  /** A letter and a number, `n0`. */
  readonly id: string
  /** Host name, IPv4 address, or IPv6 address without brackets. */
  readonly host: string
  /** The replication port. */
  readonly port: number
  /** It is in `dLegerWitnesses`. */
  readonly witness?: true
}

const EXAMPLE = 'n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-10.0.0.3:40911'

/** Returns the replicas, or an error message. */
export function parsePeers(text: string): PeerAddress[] | string {
  const separatorProblem = checkSeparators(text)
  if (separatorProblem !== undefined) return separatorProblem
  const peers: PeerAddress[] = []
  const ids = new Set<string>()
  const places = new Map<string, string>()
  for (const part of splitList(text)) {
    const dash = part.indexOf('-')
    if (dash < 0) return `"${part}" has no id; write ${EXAMPLE}`
    const id = part.slice(0, dash)
    const idProblem = checkNodeId(id)
    if (idProblem !== undefined) return `in "${part}": ${idProblem}; the id ends at the first "-"`
    if (ids.has(id)) return `id ${id} is listed twice`
    ids.add(id)
    const address = parseHostPort(part.slice(dash + 1))
    if (typeof address === 'string') return `in "${part}": ${address}`
    const place = formatHostPort(address)
    const holder = places.get(place)
    if (holder !== undefined) return `${holder} and ${id} have the same address ${place}`
    places.set(place, id)
    peers.push({ id, ...address })
  }
  return peers.length === 0 ? `lists no replica; write ${EXAMPLE}` : peers
}

/** `witnessIds`: the value of `dLegerWitnesses`. */
export function withWitnesses(peers: readonly PeerAddress[], witnessIds: string): PeerAddress[] {
  const ids = splitList(witnessIds)
  return peers.map((peer) => (ids.includes(peer.id) ? { ...peer, witness: true } : peer))
}

/** Those that are no witnesses, and so serve clients. */
export function dataReplicas<Replica extends { readonly witness?: true }>(
  replicas: readonly Replica[],
): Replica[] {
  return replicas.filter(({ witness }) => !witness)
}

export function formatPeers(peers: readonly PeerAddress[]): string {
  return peers.map((peer) => `${peer.id}-${formatHostPort(peer)}`).join(';')
}

export function checkPeers(text: string): string | undefined {
  const peers = parsePeers(text)
  return typeof peers === 'string' ? peers : undefined
}
