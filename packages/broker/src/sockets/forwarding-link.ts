/**
 * A connection on which this replica forwards its clients' requests, to its leader or to another
 * broker group. Invariants: every request is marked as forwarded, and names its client's address;
 * it ends within the policy's time. The owner bounds the requests in flight.
 */
import {
  LEADER_CONNECT_MS,
  LEADER_POLL_MS,
  LEADER_RESPONSE_MS,
  OTHER_GROUP_CONNECT_MS,
  OTHER_GROUP_POLL_MS,
  OTHER_GROUP_RESPONSE_MS,
  RemotingClient,
  type TlsClientSettings,
} from '@ringledger/network'
import type { Credentials, RemotingCommand } from '@ringledger/protocol'
import { hostIn, vouchFor } from '../shared/addresses/forwarded-address.ts'
import { forwardedFlag, isLongPoll, wasForwarded } from '../shared/leader-requests.ts'

export interface LinkPolicy {
  readonly connectMs: number
  readonly responseMs: number
  readonly pollMs: number
}

export const TO_LEADER: LinkPolicy = {
  connectMs: LEADER_CONNECT_MS,
  responseMs: LEADER_RESPONSE_MS,
  pollMs: LEADER_POLL_MS,
}

export const TO_OTHER_GROUP: LinkPolicy = {
  connectMs: OTHER_GROUP_CONNECT_MS,
  responseMs: OTHER_GROUP_RESPONSE_MS,
  pollMs: OTHER_GROUP_POLL_MS,
}

export interface LinkSecurity {
  /** With authentication, these credentials sign the client's address. */
  readonly credentials?: Credentials | undefined
  /** Absent: plaintext. */
  readonly tls?: TlsClientSettings | undefined
}

export interface LinkEvents {
  /** A command from the other broker to a client. */
  readonly onCommand?: (command: RemotingCommand) => void
  /** After a successful `connect`. */
  readonly onClose: () => void
  /** The kernel has accepted a backlog of requests. */
  readonly onDrain?: () => void
}

export type ForwardedCall = Pick<RemotingCommand, 'code' | 'ext' | 'body' | 'language' | 'version'>
type ForwardedRequest = ForwardedCall & Partial<Pick<RemotingCommand, 'flag' | 'remark'>>

export class ForwardingLink {
  readonly #policy: LinkPolicy
  readonly #credentials: Credentials | undefined
  readonly #client: RemotingClient

  constructor(policy: LinkPolicy, { credentials, tls }: LinkSecurity, events: LinkEvents) {
    const maxPending = Number.POSITIVE_INFINITY
    this.#policy = policy
    this.#credentials = credentials
    this.#client = new RemotingClient({ connectTimeoutMs: policy.connectMs, maxPending, tls })
    this.#client.onRequest = events.onCommand
    this.#client.onClose = events.onClose
    this.#client.onDrain = events.onDrain
  }

  get connected(): boolean {
    return this.#client.connected
  }

  get unsentBytes(): number {
    return this.#client.unsentBytes
  }

  /** To the first address that accepts. A closed link may connect again. @throws the last failure */
  async connect(addresses: readonly string[]): Promise<void> {
    let reason: unknown = new Error('the name servers list none of its replicas')
    for (const address of addresses) {
      try {
        return await this.#client.connect(address)
      } catch (error) {
        reason = error
      }
    }
    throw reason
  }

  /**
   * The body is needed only during the call. `from` is the client's `host:port`.
   * @throws LedgerError TIMEOUT or CLOSED; the request may or may not take effect
   */
  request(request: ForwardedRequest, from: string): Promise<RemotingCommand> {
    const { pollMs, responseMs } = this.#policy
    const timeoutMs = isLongPoll(request) ? pollMs : responseMs
    return this.#client.request(this.#marked(request, from), timeoutMs)
  }

  /** @throws LedgerError CLOSED */
  oneway(request: ForwardedRequest, from: string): void {
    this.#client.oneway(this.#marked(request, from))
  }

  /** The requests in flight fail with `reason`. */
  close(reason?: string): Promise<void> {
    return this.#client.close(reason)
  }

  /** The first replica that forwards a request vouches for the client's address. */
  #marked(request: ForwardedRequest, from: string) {
    const { code, ext, body, language, version, flag = 0 } = request
    const credentials = this.#credentials
    const host = wasForwarded({ flag }) ? undefined : hostIn(from)
    const vouched = host && credentials ? vouchFor(host, ext, credentials) : host
    const remark = vouched ?? request.remark
    return { code, ext, body, language, version, flag: forwardedFlag(flag), remark }
  }
}
