/**
 * The links on which one thread forwards requests to one leader. Large sends have their own, so
 * that nothing else waits behind them. Invariant: the sends of one client that await a response are
 * all on the same link, so they keep their order.
 */

import { SEND_TIMEOUT_MS } from '@ringledger/network'
import { isOneway, type RemotingCommand } from '@ringledger/protocol'
import { isSend } from '../shared/leader-requests.ts'
import { MAX_SMALL_REQUEST_BYTES } from './forwarding-capacity.ts'
import { ForwardingLink, type LinkEvents, type LinkSecurity, TO_LEADER } from './forwarding-link.ts'

/** One-way requests, and those that have timed out, take no capacity but may still be unsent. */
const MAX_UNSENT_BYTES = 20 * 1024 * 1024
/** No request waits for this link, and large sends on the other one may slow its handshake. */
const FOR_LARGE_SENDS = { ...TO_LEADER, connectMs: SEND_TIMEOUT_MS }

export class LeaderConnection {
  /** For everything but large sends. The owner connects it. */
  readonly main: ForwardingLink
  /** Connected for the first large send. Until then, they take the other link. */
  readonly #bulk: ForwardingLink
  readonly #address: string
  #isBulkConnecting = false
  /** By client connection. */
  readonly #sends = new Map<number, { link: ForwardingLink; count: number }>()
  #pending = 0
  #isRetired = false

  /** `onDrain` is called when `linkFor` may succeed again, other than after `end`. */
  constructor(address: string, security: LinkSecurity, events: Required<LinkEvents>) {
    const { onDrain } = events
    this.#address = address
    this.main = new ForwardingLink(TO_LEADER, security, events)
    this.#bulk = new ForwardingLink(FOR_LARGE_SENDS, security, { onDrain, onClose: onDrain })
  }

  /** Undefined: the request has to wait. */
  linkFor(
    connectionId: number,
    command: RemotingCommand,
    sizeBytes: number,
  ): ForwardingLink | undefined {
    const used = isAnySend(command) ? this.#sends.get(connectionId)?.link : undefined
    const isLarge = sizeBytes > MAX_SMALL_REQUEST_BYTES && isAnySend(command) && !isOneway(command)
    if (isLarge) this.#connectBulk()
    if (isLarge && used === this.main) return undefined
    const link = used ?? (isLarge && this.#bulk.connected ? this.#bulk : this.main)
    return link.unsentBytes < MAX_UNSENT_BYTES ? link : undefined
  }

  begin(connectionId: number, command: RemotingCommand, link: ForwardingLink): void {
    this.#pending++
    if (!isAnySend(command)) return
    const sends = this.#sends.get(connectionId)
    if (sends === undefined) this.#sends.set(connectionId, { link, count: 1 })
    else sends.count++
  }

  end(connectionId: number, command: RemotingCommand): void {
    const sends = isAnySend(command) ? this.#sends.get(connectionId) : undefined
    if (sends !== undefined && --sends.count === 0) this.#sends.delete(connectionId)
    this.#pending--
    if (this.#isRetired) this.retire()
  }

  /** Closes the links once all requests on them have their responses. */
  retire(): void {
    this.#isRetired = true
    if (this.#pending === 0) void this.close()
  }

  async close(): Promise<void> {
    await Promise.all([this.main.close(), this.#bulk.close()])
  }

  #connectBulk(): void {
    if (this.#bulk.connected || this.#isBulkConnecting) return
    this.#isBulkConnecting = true
    const onSettled = (): void => {
      this.#isBulkConnecting = false
    }
    this.#bulk.connect([this.#address]).then(onSettled, onSettled)
  }
}

function isAnySend({ code, ext }: RemotingCommand): boolean {
  return isSend(code) || ext.method === 'SendMessage'
}
