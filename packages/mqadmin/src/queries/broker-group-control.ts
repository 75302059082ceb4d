/**
 * Reads a broker group's membership configuration from its leader, and sends it one change at a
 * time. Invariant: every address seen so far is tried until the leader is found, because leadership
 * can move during a change.
 */
import { setTimeout as pause } from 'node:timers/promises'
import type {
  MembershipChange,
  MembershipControl,
  RaftGroupView,
} from '@ringledger/engine/internal'
import { asJsonObject, parseJsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import type { Admin, AdminRequest } from '../client/admin.ts'
import { AdminError, RejectedError } from '../client/errors.ts'
import type { Broker } from './queries.ts'

export interface KnownBrokerGroup extends RaftGroupView {
  readonly group: string
}

const PAUSE_MS = 250
/** The leader responds to a step once it is committed. */
const STEP_LIMIT_MS = 15_000

export class BrokerGroupControl implements MembershipControl {
  readonly #admin: Admin
  /** The replicas' client addresses, starting with the last known leader. */
  #addresses: readonly string[]

  constructor(admin: Admin, { addresses }: Pick<Broker, 'addresses'>) {
    this.#admin = admin
    this.#addresses = [...addresses.values()]
  }

  get addresses(): readonly string[] {
    return this.#addresses
  }

  /** @throws RejectedError when a broker is Apache's, or rejects the user */
  async view(): Promise<KnownBrokerGroup | undefined> {
    for (const address of this.#addresses) {
      const { view, leaderAddress } = await this.#viewAt(address)
      const found =
        view?.leads === false && leaderAddress !== '' && leaderAddress !== address
          ? { address: leaderAddress, view: (await this.#viewAt(leaderAddress)).view }
          : { address, view }
      if (found.view?.leads !== true) continue
      this.#addresses = [...new Set([found.address, ...this.#addresses])]
      return found.view
    }
    return undefined
  }

  change({ kind, ...member }: MembershipChange): Promise<string> {
    return this.#send({ code: RequestCode.CHANGE_MEMBERS, ext: { change: kind, ...member } })
  }

  /** Without `brokerId`, the leader chooses its successor. */
  transferLeadership(brokerId = -1): Promise<string> {
    const ext = { brokerId, designateElect: true }
    return this.#send({ code: RequestCode.CONTROLLER_ELECT_MASTER, ext })
  }

  async pause(): Promise<void> {
    await pause(PAUSE_MS)
  }

  async #viewAt(address: string): Promise<{ view?: KnownBrokerGroup; leaderAddress: string }> {
    try {
      const response = await this.#admin.invokeBroker(address, { code: RequestCode.GET_MEMBERS })
      const body = asJsonObject(parseJsonBody(response.body), 'the membership configuration')
      const leaderAddress = String(body.leaderAddress ?? '')
      return { view: body as unknown as KnownBrokerGroup, leaderAddress }
    } catch (error) {
      if (error instanceof RejectedError) throw withRelease(error)
      if (!(error instanceof AdminError)) throw error
      this.#admin.forget(address)
      return { leaderAddress: '' }
    }
  }

  async #send(question: AdminRequest): Promise<string> {
    const [leader = ''] = this.#addresses
    try {
      await this.#admin.invokeBroker(leader, { ...question, timeoutMs: STEP_LIMIT_MS })
      return ''
    } catch (error) {
      if (error instanceof RejectedError && error.isAccessDenied) throw error
      if (error instanceof RejectedError) return error.reason
      if (!(error instanceof AdminError)) throw error
      this.#admin.forget(leader)
      return error.message
    }
  }
}

function withRelease(error: RejectedError): RejectedError {
  const { code, message, reason } = error
  if (code !== ResponseCode.REQUEST_CODE_NOT_SUPPORTED) return error
  const hint =
    'this broker does not support membership changes: they need RingLedger with enableDLegerCommitLog=true'
  return new RejectedError(code, message, reason, hint)
}
