/**
 * Admits scanned pulls and transaction commits without the access gate. The gate's decision
 * depends only on code, user, consumer group, topic and connection, so an admitted request leaves a
 * grant for these. The topic of a commit is that of its half message, which the handler authorizes.
 * Invariants: every request's signature is verified; a grant never rejects, so the gate decides
 * whatever does not match one; the number of grants is bounded.
 */
import { assert } from '@ringledger/base'
import { READER_GROUP, RequestCode } from '@ringledger/protocol'
import { isHeaderSigned } from '../../shared/signatures/header-signature.ts'
import { SigningKey } from '../../shared/signatures/signing-key.ts'
import type { BrokerRequest, Caller } from '../common/context/request.ts'
import type { Signer } from './send-grants.ts'

/** A connection's grants, by consumer group and topic. */
type ConnectionGrants = Map<string, Map<string, Grant>>

interface Grant {
  readonly caller: Caller
  readonly key: SigningKey
  /** An allowlist may exempt only some codes from authorization. */
  readonly codes: number[]
}

/** What a scanned request names. */
export interface Resources {
  readonly group: string
  readonly topic: string
}

export const MAX_REQUEST_GRANTS = 32_768
const MAX_NAME_LENGTH = 255
const CODES: readonly number[] = [
  RequestCode.PULL_MESSAGE,
  RequestCode.LITE_PULL_MESSAGE,
  RequestCode.END_TRANSACTION,
]
const NO_RESOURCES: Resources = { group: '', topic: '' }

export class RequestGrants {
  readonly #byConnection = new Map<number, ConnectionGrants>()
  /** By user. */
  readonly #keys = new Map<string, SigningKey>()
  #count = 0

  get size(): number {
    return this.#count
  }

  /** `request` was admitted, and not forwarded. */
  onAdmitted(
    { username, password }: Signer,
    caller: Caller,
    { code, ext, ticket }: BrokerRequest,
  ): void {
    const named = { group: ext.consumerGroup, topic: ext.topic }
    const { group, topic } = code === RequestCode.END_TRANSACTION ? NO_RESOURCES : named
    if (!CODES.includes(code) || group === undefined || topic === undefined) return
    // Only some of its pulls need the permission on the consumer group.
    if (group === READER_GROUP) return
    if (group.length > MAX_NAME_LENGTH || topic.length > MAX_NAME_LENGTH) return
    const known = this.#byConnection.get(ticket.connectionId)?.get(group)?.get(topic)
    if (known?.caller.username === username) {
      if (!known.codes.includes(code)) known.codes.push(code)
      return
    }
    // Grants that are still in use are recreated.
    if (known === undefined && this.#count >= MAX_REQUEST_GRANTS) this.withdraw()
    if (known === undefined) this.#count += 1
    const key = this.#keys.get(username) ?? new SigningKey(password)
    const groups: ConnectionGrants = this.#byConnection.get(ticket.connectionId) ?? new Map()
    const topics = groups.get(group) ?? new Map<string, Grant>()
    topics.set(topic, { caller, key, codes: [code] })
    this.#byConnection.set(ticket.connectionId, groups.set(group, topics))
    this.#keys.set(username, key)
  }

  /** Who has signed the scanned request in `frame[start..end)`, if a grant covers it. */
  admit(
    connectionId: number,
    code: number,
    frame: Buffer,
    start: number,
    end: number,
    { group, topic }: Resources = NO_RESOURCES,
  ): Caller | undefined {
    const grant = this.#byConnection.get(connectionId)?.get(group)?.get(topic)
    if (grant === undefined || !grant.codes.includes(code)) return undefined
    const { caller, key } = grant
    return isHeaderSigned(frame, start, end, caller.username, key) ? caller : undefined
  }

  onClosed(connectionId: number): void {
    for (const { size } of this.#byConnection.get(connectionId)?.values() ?? []) this.#count -= size
    this.#byConnection.delete(connectionId)
  }

  checkInvariants(): void {
    const byGroup = this.#byConnection.values().flatMap((groups) => groups.values())
    const count = byGroup.reduce((sum, { size }) => sum + size, 0)
    assert(count === this.#count && count <= MAX_REQUEST_GRANTS, 'grants are counted and bounded')
  }

  withdraw(): void {
    this.#byConnection.clear()
    this.#keys.clear()
    this.#count = 0
  }
}
