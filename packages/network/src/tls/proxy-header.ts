/**
 * The PROXY protocol, versions 1 and 2, with which a load balancer prefixes a connection with the
 * client's address. Invariant: only configured load balancers are trusted.
 */
import { BlockList, isIP } from 'node:net'
import { LedgerError } from '@ringledger/base'

/** Version 1 is a line of text, version 2 begins with these bytes. */
const TEXT_START = Buffer.from('PROXY ')
const BINARY_START = Buffer.from('0d0a0d0a000d0a515549540a', 'hex')
const MAX_TEXT_BYTES = 107
const BINARY_HEAD_BYTES = 16
/** Further fields may follow the addresses. They are skipped. */
const MAX_BINARY_BYTES = 4096
const PROXIED = 0x21
const LOCAL = 0x20
const TCP_OVER_IPV4 = 0x11
const TCP_OVER_IPV6 = 0x21

export interface ProxyHeader {
  readonly sizeBytes: number
  /** Absent: the load balancer speaks for itself, as in a health check. */
  readonly client?: { readonly address: string; readonly port: number }
}

/**
 * Addresses and networks such as `10.0.0.0/16`. @throws LedgerError BAD_CONFIG naming a wrong one
 */
export function loadBalancers(addresses: readonly string[]): BlockList {
  const list = new BlockList()
  for (const text of addresses) {
    const [address = '', prefix, ...rest] = text.split('/')
    const version = isIP(address)
    const bits = version === 4 ? 32 : 128
    const isRight = prefix === undefined || (/^\d{1,3}$/.test(prefix) && Number(prefix) <= bits)
    if (version === 0 || !isRight || rest.length > 0) {
      throw new LedgerError('BAD_CONFIG', `"${text}" is neither an address nor a network`)
    }
    list.addSubnet(address, prefix === undefined ? bits : Number(prefix), `ipv${version as 4 | 6}`)
  }
  return list
}

export function isLoadBalancer(list: BlockList | undefined, address: string | undefined): boolean {
  if (list === undefined) return false
  const version = isIP(address ?? '')
  return version !== 0 && list.check(address!, version === 4 ? 'ipv4' : 'ipv6')
}

/** Reads the header at the start of `bytes`. `none`: the connection began without one. */
export function readProxyHeader(bytes: Buffer): ProxyHeader | 'more' | 'none' | 'broken' {
  if (begins(bytes, TEXT_START)) return readText(bytes)
  return begins(bytes, BINARY_START) ? readBinary(bytes) : 'none'
}

/** Whether they are equal as far as both have bytes. */
function begins(bytes: Buffer, start: Buffer): boolean {
  const length = Math.min(bytes.length, start.length)
  return bytes.subarray(0, length).equals(start.subarray(0, length))
}

function readText(bytes: Buffer): ProxyHeader | 'more' | 'broken' {
  const end = bytes.subarray(0, MAX_TEXT_BYTES).indexOf('\r\n')
  if (end < 0) return bytes.length < MAX_TEXT_BYTES ? 'more' : 'broken'
  const sizeBytes = end + 2
  const [, kind, address, , port] = bytes.toString('latin1', 0, end).split(' ')
  if (kind === 'UNKNOWN') return { sizeBytes }
  const version = { TCP4: 4, TCP6: 6 }[kind ?? '']
  if (version === undefined || isIP(address ?? '') !== version || !/^\d{1,5}$/.test(port ?? '')) {
    return 'broken'
  }
  return { sizeBytes, client: { address: address!, port: Number(port) } }
}

function readBinary(bytes: Buffer): ProxyHeader | 'more' | 'broken' {
  if (bytes.length < BINARY_HEAD_BYTES) return 'more'
  const sizeBytes = BINARY_HEAD_BYTES + bytes.readUInt16BE(14)
  const [command, family] = [bytes[12], bytes[13]]
  if (sizeBytes > MAX_BINARY_BYTES || (command !== PROXIED && command !== LOCAL)) return 'broken'
  if (bytes.length < sizeBytes) return 'more'
  const addressBytes = { [TCP_OVER_IPV4]: 4, [TCP_OVER_IPV6]: 16 }[family!]
  if (command === LOCAL || addressBytes === undefined) return { sizeBytes }
  const portAt = BINARY_HEAD_BYTES + 2 * addressBytes
  if (portAt + 4 > sizeBytes) return 'broken'
  const raw = bytes.subarray(BINARY_HEAD_BYTES, BINARY_HEAD_BYTES + addressBytes)
  return { sizeBytes, client: { address: addressText(raw), port: bytes.readUInt16BE(portAt) } }
}

function addressText(raw: Buffer): string {
  if (raw.length === 4) return raw.join('.')
  return Array.from({ length: 8 }, (_, at) => raw.readUInt16BE(2 * at).toString(16)).join(':')
}
