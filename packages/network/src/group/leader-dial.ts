/**
 * Connects to a leader on behalf of one client, and retries until it accepts. Invariant: the caller
 * gets only a connection that a serving leader has accepted, so a failed attempt loses no request.
 */
import { connect, type Socket } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import { resetWhenKilled } from '../reset-on-kill.ts'
import { connectResuming, untrustedReason } from '../tls/dialing.ts'
import { ACCEPTED, type ClientAddress, encodePreamble } from './preamble.ts'
import { encodeHello } from './relay-hello.ts'

/** The address at which a leader accepts forwarded connections. */
export interface ForwardTarget {
  readonly host: string
  readonly port: number
  /** Undefined for Apache's broker, which knows no preamble, and with `relayId`. */
  readonly key: string | undefined
  /** This replica's id, by which it can ask the leader to drain its connections. */
  readonly forwarderId?: string
  /** Set by `ringledger relay`, which is no replica and has no key. */
  readonly relayId?: string
  /** Likewise, if the leader has reported one. */
  readonly groupId?: string | undefined
}

export interface ForwardedClient extends ClientAddress {
  /** For the hop to the leader, if the client's TLS ends here. */
  readonly tls?: (() => ConnectionOptions) | undefined
  /** That hop has failed because of the leader's certificate. */
  readonly onUntrusted?: (reason: string) => void
}

/** A new leader rejects connections for the few milliseconds until it serves. */
const FIRST_RETRY_MS = 2
const MAX_RETRY_MS = 20

/** Whether the target confirms that it leads. Apache's broker takes any connection. */
export function confirmsLeading({ key, relayId }: ForwardTarget): boolean {
  return key !== undefined || relayId !== undefined
}

function withTls(leader: Socket, target: ForwardTarget, client: ForwardedClient): Socket {
  if (client.tls === undefined) return leader
  const secure = connectResuming(leader, client.tls(), target)
  return secure.once('error', (error) => {
    const reason = untrustedReason(secure, error)
    if (reason !== undefined) client.onUntrusted?.(`no TLS with ${target.host}: ${reason}`)
  })
}

/** Calls `onAccepted` once, unless the returned function is called before. */
export function dialLeader(
  target: ForwardTarget,
  client: ForwardedClient,
  purpose: 'move' | 'splice',
  onAccepted: (leader: Socket) => void,
): () => void {
  const { host, port, key, forwarderId, relayId, groupId } = target
  let socket: Socket | undefined
  let retry: NodeJS.Timeout | undefined
  const attempt = (retryMs: number): void => {
    // 'close' follows an error.
    const leader = connect({ host, port, noDelay: true }).on('error', () => {})
    socket = leader
    const accept = (): void => {
      socket = undefined
      resetWhenKilled(leader)
      onAccepted(withTls(leader, target, client))
    }
    if (relayId !== undefined) leader.write(encodeHello({ purpose, relayId, client, groupId }))
    else if (key !== undefined) leader.write(encodePreamble(client, key, forwarderId))
    if (!confirmsLeading(target)) leader.once('connect', accept)
    else
      leader.once('data', (bytes: Buffer) => (bytes.equals(ACCEPTED) ? accept() : leader.destroy()))
    leader.once('close', () => {
      if (socket === leader)
        retry = setTimeout(attempt, retryMs, Math.min(2 * retryMs, MAX_RETRY_MS))
    })
  }
  attempt(FIRST_RETRY_MS)
  return () => {
    clearTimeout(retry)
    socket?.destroy()
    socket = undefined
  }
}
