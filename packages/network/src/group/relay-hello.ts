/**
 * What `ringledger relay` and a replica exchange on `listenPort`, before any TLS. Invariant: a
 * hello is not signed, so it grants nothing that the group address does not offer to everybody.
 *
 *   hello    'RLR1' | u8 length | "purpose relayId [address port [groupId]]"
 *   status   "leader|follower term trusted|untrusted [brokerName followerId [groupId]]\n"
 *
 * A replica that is still starting ends a status after its third word.
 */
import { isIP } from 'node:net'
import type { ClientAddress } from './preamble.ts'

/** As the length of a remoting frame this would be 1.3 GiB. */
const MAGIC = Buffer.from('RLR1')
const HEAD_BYTES = MAGIC.length + 1
const HELLO = /^(watch|stop|move|splice) (\w{1,64})(?: (\S+) (\d{1,5})(?: ([\w-]{1,64}))?)?$/
const STATUS = /^(leader|follower) (\d{1,15}) (trusted|untrusted)\b/
const IDENTITY = /^ (\S{1,127}) (\d{1,15})(?: ([\w-]{1,64}))?(?: |$)/

export interface RelayHello {
  /**
   * `watch`: asks for the status, now and at each change. `stop`: asks for a drain of the relay's
   * connections. `move`: a client follows, which the relay itself moves to the next leader.
   * `splice`: a client follows, which the replica has to drain.
   */
  readonly purpose: 'watch' | 'stop' | 'move' | 'splice'
  /** Random, so that nobody else can ask for the drain. */
  readonly relayId: string
  readonly client?: ClientAddress
  /** Only with `client`. A replica of another broker group does not accept the connection. */
  readonly groupId?: string | undefined
}

export interface ReportedIdentity {
  readonly brokerName: string
  /** The replica's broker id while it does not lead. */
  readonly followerId: number
  /** Empty until its Raft group has a committed id. */
  readonly groupId: string
}

export interface ReplicaStatus {
  /** It is the leader, and serves. */
  readonly leads: boolean
  readonly term: number
  /** The relay's address is in `proxyProtocolFrom`. */
  readonly isTrusted: boolean
  readonly identity?: ReportedIdentity | undefined
}

export function encodeHello({ purpose, relayId, client, groupId }: RelayHello): Buffer {
  const to = groupId ? ` ${groupId}` : ''
  const from = client === undefined ? '' : ` ${client.address} ${client.port}${to}`
  const text = Buffer.from(`${purpose} ${relayId}${from}`, 'latin1')
  return Buffer.concat([MAGIC, Buffer.from([text.length]), text])
}

/** Reads the hello at the start of `bytes`. `none`: they begin with something else. */
export function readHello(
  bytes: Buffer,
): (RelayHello & { readonly sizeBytes: number }) | 'more' | 'none' | 'broken' {
  const known = Math.min(bytes.length, MAGIC.length)
  if (MAGIC.compare(bytes, 0, known, 0, known) !== 0) return 'none'
  if (bytes.length < HEAD_BYTES) return 'more'
  const sizeBytes = HEAD_BYTES + bytes.readUInt8(MAGIC.length)
  if (bytes.length < sizeBytes) return 'more'
  const text = bytes.toString('latin1', HEAD_BYTES, sizeBytes)
  const [, purpose, relayId, address, port, groupId] = HELLO.exec(text) ?? []
  if (relayId === undefined || (address !== undefined && isIP(address) === 0)) return 'broken'
  const client = address === undefined ? {} : { client: { address, port: Number(port) } }
  return { sizeBytes, purpose: purpose as RelayHello['purpose'], relayId, ...client, groupId }
}

export function encodeStatus({ leads, term, isTrusted, identity }: ReplicaStatus): string {
  const words = [leads ? 'leader' : 'follower', term, isTrusted ? 'trusted' : 'untrusted']
  if (identity !== undefined) words.push(identity.brokerName, identity.followerId, identity.groupId)
  return `${words.join(' ').trimEnd()}\n`
}

/** Undefined for any other line. Further words are ignored, so that a later release can add some. */
export function readStatus(line: string): ReplicaStatus | undefined {
  const [known = '', role, term, trust] = STATUS.exec(line) ?? []
  if (role === undefined) return undefined
  const [, brokerName, followerId, groupId = ''] = IDENTITY.exec(line.slice(known.length)) ?? []
  const identity = brokerName ? { brokerName, followerId: Number(followerId), groupId } : undefined
  return { leads: role === 'leader', term: Number(term), isTrusted: trust === 'trusted', identity }
}

/** In a namespace of its own, so that no relay can pass for a follower. */
export function forwarderIdOf(relayId: string): string {
  return `relay ${relayId}`
}
