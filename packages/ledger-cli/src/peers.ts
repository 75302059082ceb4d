/**
 * Parses replica lists in DLedger's command-line format: `n0-host:port;n1-host:port`. By default a
 * replica's client port is 1000 above its peer port, so one list covers both.
 */
import { LedgerError, shellWord } from '@ringledger/base'

/** How far the default client port is above the peer port. */
export const CLIENT_PORT_DISTANCE = 1000
export const DEFAULT_PEERS = 'n0-localhost:20911'

export interface MemberAddress {
  /** Empty for a client address without an id. */
  readonly id: string
  readonly host: string
  readonly port: number
}

/** `host:port`, with brackets around an IPv6 host. */
export function addressText({ host, port }: { host: string; port: number }): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/** `n0-host:port;…`, where the id ends at the first `-`. @throws LedgerError BAD_CONFIG */
export function parsePeers(text: string, option: string): MemberAddress[] {
  const members = parts(text, option).map((part) => {
    const match = /^([A-Za-z0-9_]+)-(.+)$/.exec(part)
    if (match === null) {
      throw new LedgerError(
        'BAD_CONFIG',
        `${option}: '${part}' is not id-host:port, such as n0-localhost:20911`,
      )
    }
    return { id: match[1]!, ...parseAddress(match[2]!, option) }
  })
  rejectTwice(members, option)
  return members
}

/**
 * Reads the same form as {@link parsePeers}, and also plain `host:port` when there is no `-` in the
 * host.
 * @throws LedgerError BAD_CONFIG
 */
export function parseClients(text: string, option: string): MemberAddress[] {
  const members = parts(text, option).flatMap((part) => {
    if (part.includes('-')) return parsePeers(part, option)
    return [{ id: '', ...parseAddress(part, option) }]
  })
  rejectTwice(members, option)
  return members
}

/**
 * The default client addresses of these replicas.
 * @throws LedgerError BAD_CONFIG
 */
export function clientsOfPeers(peers: readonly MemberAddress[]): MemberAddress[] {
  return peers.map(({ id, host, port }) => {
    const clientPort = port + CLIENT_PORT_DISTANCE
    if (clientPort > 65_535) {
      const why = `the client port of ${id} would be ${clientPort}`
      throw new LedgerError(
        'BAD_CONFIG',
        `${why}; choose another one with --clients ${shellWord(id)}-${shellWord(host)}:port`,
      )
    }
    return { id, host, port: clientPort }
  })
}

function parts(text: string, option: string): string[] {
  const found = text
    .split(/[;,]/)
    .map((part) => part.trim())
    .filter((part) => part !== '')
  if (found.length === 0) throw new LedgerError('BAD_CONFIG', `${option} is empty`)
  return found
}

function parseAddress(text: string, option: string): { host: string; port: number } {
  const match = /^(?:\[([0-9A-Fa-f:.]+)\]|([^:[\]\s]+)):(\d{1,5})$/.exec(text)
  const port = Number(match?.[3])
  if (match === null || port > 65_535) {
    throw new LedgerError('BAD_CONFIG', `${option}: '${text}' is not host:port`)
  }
  return { host: (match[1] ?? match[2])!, port }
}

function rejectTwice(members: readonly MemberAddress[], option: string): void {
  const ids = members.map(({ id }) => id).filter((id) => id !== '')
  const twice = ids.find((id, at) => ids.indexOf(id) !== at)
  if (twice !== undefined) throw new LedgerError('BAD_CONFIG', `${option} names ${twice} twice`)
}
