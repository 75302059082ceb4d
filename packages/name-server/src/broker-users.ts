/**
 * Has the brokers verify a signature, because only they know all users. A signature does not cover
 * the request code, so the same fields go to them as a query that every user may make. Invariants:
 * only a broker that names the signer counts, since one without authentication accepts anything;
 * the checks in progress are bounded.
 */
import { ConnectionPool, type TlsClientSettings } from '@ringledger/network'
import {
  ACCESS_KEY_FIELD,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import type { Reply } from './handlers/handler.ts'
import { MASTER_ID, type Routes } from './routes.ts'

/** Masters and then followers must fit into the 3 s that clients wait. */
const TIMEOUT_MS = 1_000
const MAX_CHECKS = 64
const BUSY: Reply = {
  code: ResponseCode.SYSTEM_BUSY,
  remark: `${MAX_CHECKS} signatures are being verified by the brokers; repeat the request`,
}

/** What one broker says about a signature, unless it has verified it. */
class Unverified extends Error {
  readonly isRejection: boolean

  constructor(reason: string, isRejection: boolean) {
    super(reason)
    this.isRejection = isRejection
  }
}

export class BrokerUsers {
  readonly #routes: Pick<Routes, 'brokers'>
  readonly #pool: ConnectionPool
  #checkCount = 0

  constructor(routes: Pick<Routes, 'brokers'>, tls: TlsClientSettings | undefined) {
    this.#routes = routes
    this.#pool = new ConnectionPool({ connectTimeoutMs: TIMEOUT_MS, tls })
  }

  /** The response that rejects a request without a body; undefined if a user has signed it. */
  async rejectionOf(request: RemotingCommand): Promise<Reply | undefined> {
    if (this.#checkCount >= MAX_CHECKS) return BUSY
    this.#checkCount += 1
    try {
      const groups = [...this.#routes.brokers.values()].map(({ addresses }) => addresses)
      await Promise.any(groups.map((addresses) => this.#askGroup(addresses, request)))
      return undefined
    } catch (error) {
      return rejectionFor(mostTelling(error), request)
    } finally {
      this.#checkCount -= 1
    }
  }

  close(): Promise<void> {
    return this.#pool.close()
  }

  /** The master's rejection is final, because a follower may not know of a deletion yet. */
  async #askGroup(addresses: ReadonlyMap<number, string>, request: RemotingCommand): Promise<void> {
    const master = addresses.get(MASTER_ID)
    const followers = [...addresses.values()].filter((address) => address !== master)
    try {
      if (master !== undefined) return await this.#ask(master, request)
    } catch (error) {
      if ((error as Unverified).isRejection || followers.length === 0) throw error
    }
    await Promise.any(followers.map((address) => this.#ask(address, request))).catch((error) => {
      throw mostTelling(error)
    })
  }

  async #ask(address: string, { ext, version }: RemotingCommand): Promise<void> {
    const query = { code: RequestCode.GET_SYSTEM_TOPIC_LIST_FROM_BROKER, ext, version }
    const response = await this.#pool.request(address, query, TIMEOUT_MS).catch((error: Error) => {
      throw new Unverified(error.message, false)
    })
    if (response.code === ResponseCode.SUCCESS) {
      if (response.ext.signedBy === ext[ACCESS_KEY_FIELD]) return
      throw new Unverified(
        `${address} has no authentication, or runs a release before 0.8.0`,
        false,
      )
    }
    // The ACL files of RocketMQ 4 reject with another code.
    const { code, remark = `${address} responds with code ${code}` } = response
    const isRejection = code === ResponseCode.NO_PERMISSION || remark.includes('AclException')
    throw new Unverified(remark, isRejection)
  }
}

/** A broker that could not decide may be the one with the user. */
function mostTelling(error: unknown): Unverified {
  const errors: Unverified[] = (error as AggregateError).errors
  const found = errors.find(({ isRejection }) => !isRejection) ?? errors[0]
  return found ?? new Unverified('no broker is registered', false)
}

function rejectionFor({ isRejection, message }: Unverified, { ext }: RemotingCommand): Reply {
  if (isRejection) return { code: ResponseCode.NO_PERMISSION, remark: message }
  const remark =
    `no broker has verified the signature of User:${ext[ACCESS_KEY_FIELD]} (${message}); ` +
    'sign as a user of namesrv.conf, or repeat the request later'
  return { code: ResponseCode.SYSTEM_ERROR, remark }
}
