/**
 * Validates addresses and lists in settings. Each check returns the problem, or undefined.
 */
import { isIP } from 'node:net'

export interface HostPort {
  readonly host: string
  readonly port: number
}

const HOST_NAME =
  /^(?=.{1,253}$)[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?(\.[A-Za-z0-9_]([A-Za-z0-9_-]*[A-Za-z0-9_])?)*\.?$/

/**
 * Reads `host:port`, with brackets around an IPv6 address. Returns what is wrong with any other
 * text.
 */
export function parseHostPort(text: string): HostPort | string {
  const match = /^(?:\[([^\]]*)\]|([^:]*)):(\d{1,5})$/.exec(text)
  if (match === null) {
    const isIpv6 = /^[0-9A-Fa-f.%]*:[0-9A-Fa-f.%]*:[\w:.%]*$/.test(text)
    return isIpv6
      ? `"${text}": an IPv6 address needs brackets, [fd00::1]:10911`
      : `"${text}" is not host:port`
  }
  const host = match[1] ?? match[2]!
  const valid = match[1] === undefined ? isIP(host) === 4 || HOST_NAME.test(host) : isIP(host) === 6
  if (!valid || looksLikeBrokenIpv4(host)) return `"${host}" is not a host name or address`
  const port = Number(match[3])
  return port >= 1 && port <= 65535 ? { host, port } : `port ${port} is not in the range 1 to 65535`
}

function looksLikeBrokenIpv4(host: string): boolean {
  return /^[\d.]+$/.test(host) && isIP(host) !== 4
}

export function formatHostPort({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/**
 * Reads an address that a server reports. RocketMQ and the membership configuration join host and
 * port without brackets, so the last colon separates them.
 */
export function parseReportedAddress(text: string): HostPort | string {
  const [, host = '', port] = /^(.*):(\d+)$/.exec(text) ?? []
  return parseHostPort(isIP(host) === 6 ? `[${host}]:${port}` : text)
}

/**
 * The one spelling of an IPv6 address by which hosts are compared: that of RFC 5952, without
 * brackets. An IPv4 address that is mapped into IPv6 loses its prefix. Other hosts are unchanged.
 */
export function canonicalHost(text: string): string {
  const host = text.replace(/^\[(.*)\]$/, '$1')
  if (isIP(host) !== 6 || host.includes('%')) return text
  const shortest = new URL(`http://[${host}]`).hostname.slice(1, -1)
  const [, high, low = ''] = /^::ffff:(\w+):(\w+)$/.exec(shortest) ?? []
  if (high === undefined) return shortest
  return Buffer.from(high.padStart(4, '0') + low.padStart(4, '0'), 'hex').join('.')
}

/**
 * The address to listen on, for a server that is reached at `hosts`. As in RocketMQ, 0.0.0.0 means
 * all addresses. It includes IPv6 only where that is in use, because the firewall of an IPv4
 * deployment may not cover IPv6.
 */
export function listenAddressFor(bindAddress: string, hosts: readonly string[]): string {
  return bindAddress === '0.0.0.0' && hosts.some((host) => isIP(host) === 6) ? '::' : bindAddress
}

/** Commas, spaces and their Chinese forms, which are common mistakes for ";". */
const OTHER_SEPARATOR = /[,，；、]|\s+/

/** Finds a separator other than ";". */
export function checkSeparators(text: string): string | undefined {
  const found = splitList(text).find((part) => OTHER_SEPARATOR.test(part))
  const separator = found === undefined ? undefined : OTHER_SEPARATOR.exec(found)![0]
  return separator === undefined ? undefined : `";" separates the entries, not "${separator}"`
}

export function splitList(text: string): string[] {
  return text
    .split(';')
    .map((part) => part.trim())
    .filter((part) => part !== '')
}

/** A list of servers, `host:port;host:port`. */
export function checkAddressList(text: string): string | undefined {
  const addresses = splitList(text).map(parseHostPort)
  return checkSeparators(text) ?? addresses.find((result) => typeof result === 'string')
}

/** An address that clients can connect to. */
export function checkAdvertised(text: string): string | undefined {
  const host = canonicalHost(text)
  if (isIP(host) === 0 && (!HOST_NAME.test(host) || looksLikeBrokenIpv4(host))) {
    return 'must be an IP address or a host name; clients get it from the name server'
  }
  if (host.includes('%')) return 'must be an address without a zone, which only this host knows'
  const isEvery = host === '0.0.0.0' || host === '::'
  return isEvery ? `must be an address that clients can reach, not ${host}` : undefined
}

export function checkBindAddress(text: string): string | undefined {
  return isIP(text) === 0 ? 'must be an IP address of this host, or 0.0.0.0 for all' : undefined
}

/** Whether only this host can reach an address or a name. No name is resolved. */
export function isLoopbackHost(text: string): boolean {
  const host = canonicalHost(text)
  return host === 'localhost' || host === '::1' || (isIP(host) === 4 && host.startsWith('127.'))
}
