/**
 * Admits scanned pulls and acknowledgements without the access gate. The gate's decision on them
 * depends only on code, user, consumer group, topic and connection, so an admitted request leaves a
 * grant for these. Invariants: every request's signature is verified; a grant never rejects, so the
 * gate decides whatever does not match one; the number of grants is bounded.
 */
import { RequestCode } from '@ringledger/protocol'
import type { BrokerRequest } from '../context/request.ts'
import { isHeaderSigned } from './header-signature.ts'
import type { Signer } from './send-grants.ts'
import { SigningKey } from './signing-key.ts'

/** A connection's grants, by consumer group and topic. */
type ConnectionGrants = Map<string, Map<string, Grant>>

interface Grant {
  readonly username: string
  readonly key: SigningKey
  /** An allowlist may exempt only some codes from authorization. */
  readonly codes: number[]
}

/** What a scanned request consumes. */
export interface Consumed {
  readonly group: string
  readonly topic: string
}

export const MAX_CONSUMER_GRANTS = 32_768
const MAX_NAME_LENGTH = 255
const CODES: readonly number[] = [
  RequestCode.PULL_MESSAGE,
  RequestCode.LITE_PULL_MESSAGE,
  RequestCode.ACK_MESSAGE,
]

export class ConsumerGrants {
  readonly #byConnection = new Map<number, ConnectionGrants>()
  /** By user. */
  readonly #keys = new Map<string, SigningKey>()
  #count = 0

  get size(): number {
    return this.#count
  }

  /** `request` was admitted, and not forwarded. */
  onAdmitted({ username, password }: Signer, { code, ext, ticket }: BrokerRequest): void {
    const { consumerGroup: group, topic } = ext
    if (!CODES.includes(code) || group === undefined || topic === undefined) return
    if (group.length > MAX_NAME_LENGTH || topic.length > MAX_NAME_LENGTH) return
    const known = this.#byConnection.get(ticket.connectionId)?.get(group)?.get(topic)
    if (known?.username === username) {
      if (!known.codes.includes(code)) known.codes.push(code)
      return
    }
    // Grants that are still in use are recreated.
    if (known === undefined && this.#count >= MAX_CONSUMER_GRANTS) this.withdraw()
    if (known === undefined) this.#count += 1
    const key = this.#keys.get(username) ?? new SigningKey(password)
    const groups: ConnectionGrants = this.#byConnection.get(ticket.connectionId) ?? new Map()
    const topics = groups.get(group) ?? new Map<string, Grant>()
    topics.set(topic, { username, key, codes: [code] })
    this.#byConnection.set(ticket.connectionId, groups.set(group, topics))
    this.#keys.set(username, key)
  }

  /** Whether the scanned request in `frame[start..end)` is granted, and signed by its user. */
  admits(
    connectionId: number,
    code: number,
    { group, topic }: Consumed,
    frame: Buffer,
    start: number,
    end: number,
  ): boolean {
    const grant = this.#byConnection.get(connectionId)?.get(group)?.get(topic)
    if (grant === undefined || !grant.codes.includes(code)) return false
    return isHeaderSigned(frame, start, end, grant.username, grant.key)
  }

  onClosed(connectionId: number): void {
    for (const { size } of this.#byConnection.get(connectionId)?.values() ?? []) this.#count -= size
    this.#byConnection.delete(connectionId)
  }

  withdraw(): void {
    this.#byConnection.clear()
    this.#keys.clear()
    this.#count = 0
  }
}
