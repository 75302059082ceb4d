/** A broker with TLS and users, and what the tests of the messaging client need to set up on it. */
import { readFileSync } from 'node:fs'
import { after, type TestContext } from 'node:test'
import { type ClientOptions, connect, type MessagingError } from '@ringledger/messaging'
import { defaultSubscriptionGroupConfig, RequestCode, signed } from '@ringledger/protocol'
import { TestCa } from '../../packages/network/src/tls/certificates-fake.ts'
import { ask, createTopic } from '../harness/name-server.ts'

export const ADMIN = { accessKey: 'admin', secretKey: 'admin-secret' }
export const SHOP = { accessKey: 'shop', secretKey: 'shop-secret' }
export const USER_SETTINGS = {
  authenticationEnabled: 'true',
  authorizationEnabled: 'true',
  initAuthenticationUser: JSON.stringify({ username: ADMIN.accessKey, password: ADMIN.secretKey }),
}

export class Site {
  readonly #ca = new TestCa({ after })
  readonly #files = this.#ca.sign('broker')
  /** Permissive, because the harness sets up topics without TLS. */
  readonly tlsSettings = {
    'tls.server.mode': 'permissive',
    'tls.test.mode.enable': 'false',
    'tls.server.certPath': this.#files.certPath,
    'tls.server.keyPath': this.#files.keyPath,
  }
  nameServer = ''
  broker = ''
  #count = 0

  /** The certificate is verified, but does not name the host. */
  get options(): ClientOptions {
    const tls = { ca: readFileSync(this.#ca.certPath), checkServerIdentity: () => undefined }
    return { nameServers: this.nameServer, credentials: SHOP, tls, sendTimeoutMs: 60_000 }
  }

  /** Apache's broker needs `Get` on a consumer group. */
  createShop(): Promise<typeof SHOP> {
    return this.createUser(SHOP.accessKey, {
      'Topic:shop*': ['Pub', 'Sub'],
      'Topic:%DLQ%shop*': ['Sub'],
      'Group:shop*': ['Sub', 'Get'],
    })
  }

  /** A user with exactly the permissions that the guide lists for a topic and its consumer group. */
  createWorker(name: string): Promise<typeof SHOP> {
    return this.createUser(name, { [`Topic:${name}`]: ['Pub', 'Sub'], [`Group:${name}`]: ['Sub'] })
  }

  /** The same for one who also declares them, and operates the consumer group. */
  createOwner(name: string): Promise<typeof SHOP> {
    return this.createUser(name, {
      [`Topic:${name}`]: ['Pub', 'Sub', 'Get', 'Create', 'Update'],
      [`Topic:%DLQ%${name}`]: ['Sub', 'Delete'],
      [`Group:${name}`]: ['Sub', 'Get', 'Update'],
    })
  }

  async createUser(username: string, allowed: Record<string, string[]>): Promise<typeof SHOP> {
    const password = `${username}-secret`
    const user = { username, password, userType: 'Normal' }
    await this.admin(RequestCode.AUTH_CREATE_USER, { username }, user)
    const entries = Object.entries(allowed).map(([resource, actions]) => {
      return { resource, actions, decision: 'Allow' }
    })
    const subject = `User:${username}`
    const acl = { subject, policies: [{ policyType: 'Custom', entries }] }
    await this.admin(RequestCode.AUTH_CREATE_ACL, { subject }, acl)
    return { accessKey: username, secretKey: password }
  }

  admin(code: number, ext: Record<string, string>, body?: object) {
    const request = { code, ext, ...(body && { body: Buffer.from(JSON.stringify(body)) }) }
    return ask(this.broker, signed(request, ADMIN))
  }

  /** Creates a topic and a consumer group of one new name. Retries follow after 100 ms. */
  async create({
    prefix = 'shop',
    name = `${prefix}${++this.#count}`,
    queues = 4,
    attributes = '',
    group = {},
  } = {}): Promise<string> {
    await createTopic(this.broker, this.nameServer, name, queues, attributes, ADMIN)
    const groupRetryPolicy = { type: 'CUSTOMIZED', customizedRetryPolicy: { next: [100] } }
    const config = { ...defaultSubscriptionGroupConfig(name), groupRetryPolicy, ...group }
    await this.admin(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, config)
    return name
  }

  async connect(t: TestContext, options: Partial<ClientOptions> = {}) {
    const errors: MessagingError[] = []
    const onError = (error: MessagingError) => errors.push(error)
    const client = await connect({ ...this.options, onError, ...options })
    t.after(() => client.close({ timeoutMs: 0 }))
    return { client, errors }
  }
}

/** Consumes until `count` messages have succeeded, and closes the consumer. */
export async function take(topic, options, count, handler = (_message): unknown => undefined) {
  const messages = []
  const { promise, resolve } = Promise.withResolvers<void>()
  const consumer = topic.consume(options, async (message) => {
    await handler(message)
    if (messages.push(message) === count) resolve()
  })
  await Promise.race([promise, consumer.closed])
  await consumer.close()
  return messages
}

export function range(count: number): number[] {
  return Array.from({ length: count }, (_, at) => at)
}
