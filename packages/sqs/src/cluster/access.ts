/**
 * The users of the cluster. Invariant: the brokers decide every permission, and the gateway only
 * asks them.
 */
import { systemClock } from '@ringledger/base'
import { GrpcCode } from '@ringledger/grpc'
import { isError } from '../wire/errors.ts'
import type { User } from './broker-group.ts'
import { Cache } from './cache.ts'
import type { Cluster } from './cluster.ts'
import type { Queue } from './queues.ts'

/** A gRPC call can name no other user. */
const USER_NAME = /^[!-+\-.0-~]{1,255}$/

export class Access {
  readonly #cluster: Cluster
  readonly #secrets = new Cache<string | undefined>(systemClock)
  readonly #visible = new Cache<true | undefined>(systemClock)

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Undefined for an unknown or disabled user. @throws SqsError */
  secretOf(name: string): string | undefined | Promise<string | undefined> {
    const cluster = this.#cluster
    if (!USER_NAME.test(name)) return undefined
    return this.#secrets.get(name, () =>
      cluster.hold(() => cluster.secretOf(cluster.anyOf(cluster.groups), name)),
    )
  }

  /** Whether the user has `Pub`, `Sub` or `Get` on the topic. @throws SqsError */
  async maySee(user: User, topic: string): Promise<boolean> {
    if (user === undefined) return true
    const cluster = this.#cluster
    const ask = async (): Promise<true | undefined> => {
      const group = cluster.anyOf(cluster.groups)
      const [{ status }] = await group.call('QueryRoute', { topic: { name: topic } }, user)
      if (status.code === GrpcCode.OK || status.code === GrpcCode.TOPIC_NOT_FOUND) return true
      const error = group.errorOf(status)
      if (!isError(error, 'AccessDenied')) throw error
      return undefined
    }
    return (await this.#visible.get(`${user.accessKey} ${topic}`, () => cluster.hold(ask))) === true
  }

  /** A recall needs `Pub`, and without a handle it has no effect. @throws SqsError */
  async checkSending(user: User, { topic, homes }: Queue): Promise<void> {
    if (user === undefined) return
    await this.#cluster.hold(async () => {
      const group = this.#cluster.anyOf(homes)
      const [{ status }] = await group.call('RecallMessage', { topic: { name: topic } }, user)
      if (status.code !== GrpcCode.BAD_REQUEST) throw group.errorOf(status)
    })
  }
}
