/**
 * Two tenants on a `TestBroker` with users. The bank has state of every kind under names that begin
 * with `Vault`; whatever the shop cannot know without a leak contains `SECRET`. The shop has every
 * permission on its own topics and consumer groups, which begin with `Own`, and no others.
 */
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MessageWriter } from '@ringledger/grpc'
import {
  formatProperties,
  parseOffsetMessageId,
  type RemotingCommand,
  RequestCode,
  SystemTopic,
  signed,
} from '@ringledger/protocol'
import { TestBroker } from '../broker-agent-fake.ts'
import { messagesOf } from '../producing/transactions/transactions-fake.ts'

export type Ext = Readonly<Record<string, string>>
export type User = 'bank' | 'shop'

/** A stored message as its producer knows it. */
export interface Sent {
  readonly msgId: string
  readonly physicalOffset: string
  readonly queueOffset: string
  readonly recallHandle: string
}

export const CONNECTIONS: Readonly<Record<User, number>> = { shop: 1, bank: 2 }
/** How the names of the shop's resources, and of those that the broker derives from them, begin. */
const OF_SHOP = /^(%RETRY%|%DLQ%|%LMQ%\$)?Own/
/** Every tenant's messages pass through these. */
const SHARED = /^(rmq_sys_|RMQ_SYS_|SCHEDULE_TOPIC|TRANS_CHECK|DefaultCluster_REPLY_TOPIC)/
const SHOP_RESOURCES = ['Topic:Own', 'Topic:OwnLite', 'Group:OwnGroup', 'Group:OwnReaders']
const TIMER_DELAY_MS = 20_000
const VERSION = 493

export class Tenants {
  readonly broker: TestBroker
  readonly dueMs: number
  readonly plain: Sent
  readonly timer: Sent
  readonly half: Sent
  /** A transaction that nobody ended. */
  readonly givenUpId: string
  /** Of a message that the bank has popped. */
  readonly receipt: { readonly popTime: string; readonly reviveQid: string }
  readonly own: Sent
  readonly ownHalf: Sent
  /** The frames that the shop got since `leaks` was last called. */
  #toShop: RemotingCommand[] = []

  readonly #aclDirectory: string | undefined

  /**
   * Without `authorizationEnabled` the shop may do everything, which a check must notice. With
   * `aclFile`, that file of RocketMQ 4 defines the shop.
   */
  constructor(authorizationEnabled = true, aclFile?: string) {
    if (aclFile !== undefined) {
      this.#aclDirectory = mkdtempSync(join(tmpdir(), 'tenants-'))
      writeFileSync(join(this.#aclDirectory, 'plain_acl.yml'), aclFile)
    }
    this.broker = protectedLeader(authorizationEnabled, this.#aclDirectory)
    this.#createResources()
    this.send('bank', 'Vault', { TRAN_MSG: 'true', PGROUP: 'Nobody' })
    this.must('bank', RequestCode.ABANDON_TRANSACTIONS, { producerGroup: 'Nobody' })
    for (let round = 0; round < 5; round++) this.broker.advance(10_000)
    const [givenUp] = messagesOf(this.broker, SystemTopic.TRANS_CHECK_MAX_TIME)
    assert.ok(givenUp)
    this.plain = this.send('bank', 'Vault', { KEYS: 'key', TAGS: 'key' })
    this.givenUpId =
      this.plain.msgId.slice(0, 16) + givenUp.physicalOffset.toString(16).padStart(16, '0')
    this.dueMs = this.broker.clock.wallMs() + TIMER_DELAY_MS
    this.timer = this.send('bank', 'Vault', {
      KEYS: 'key',
      UNIQ_KEY: 'id',
      TIMER_DELIVER_MS: `${this.dueMs}`,
    })
    this.half = this.send('bank', 'Vault', { TRAN_MSG: 'true', PGROUP: 'Vault', UNIQ_KEY: 'half' })
    this.send('bank', 'Vault', { INNER_MULTI_DISPATCH: '%LMQ%Vault' })
    this.send('bank', 'VaultLite', { __LITE_TOPIC: 'a' })
    this.own = this.send('shop', 'Own', {})
    this.ownHalf = this.send('shop', 'Own', { TRAN_MSG: 'true', PGROUP: 'Own', UNIQ_KEY: 'half' })
    const dead = { group: 'VaultGroup', offset: this.plain.physicalOffset, delayLevel: '-1' }
    this.must('bank', RequestCode.CONSUMER_SEND_MSG_BACK, dead)
    this.receipt = this.#consumeAsBank()
  }

  close(): void {
    this.broker.close()
    if (this.#aclDirectory !== undefined) rmSync(this.#aclDirectory, { recursive: true })
  }

  /** Undefined while there is no response. */
  ask(user: User, code: number, ext: Ext, content: object = {}): RemotingCommand | undefined {
    const body = Buffer.isBuffer(content) ? content : Buffer.from(JSON.stringify(content))
    const credentials = { accessKey: user, secretKey: `${user}-password` }
    const request = signed({ code, ext, body, version: VERSION }, credentials)
    return this.#request(user, code, request.ext, body)
  }

  call(
    user: User,
    method: string,
    write: (writer: MessageWriter) => void,
    clientId = 'own-client',
    timeoutMs = 200,
  ): RemotingCommand | undefined {
    const writer = new MessageWriter().begin()
    write(writer)
    const dateTime = '20260101T000000Z'
    const signature = createHmac('sha1', `${user}-password`).update(dateTime).digest('hex')
    const authorization = `MQv2-HMAC-SHA1 Credential=${user}, SignedHeaders=x, Signature=${signature}`
    const ext = { method, clientId, dateTime, authorization, timeoutMs: String(timeoutMs) }
    return this.#request(user, RequestCode.GRPC_CALL, ext, Buffer.from(writer.finish()))
  }

  /** The send must succeed. */
  send(user: User, topic: string, properties: Ext, body?: Buffer): Sent {
    const content = body ?? Buffer.from(user === 'bank' ? 'SECRET body' : 'body')
    const header = sendHeader(topic, properties)
    const { ext } = this.must(user, RequestCode.SEND_MESSAGE_V2, header, content)
    const { msgId = '', queueOffset = '', recallHandle = '' } = ext
    const physicalOffset = String(parseOffsetMessageId(msgId).physicalOffset)
    return { msgId, physicalOffset, queueOffset, recallHandle }
  }

  must(user: User, code: number, ext: Ext, content?: object): RemotingCommand {
    const response = this.ask(user, code, ext, content)
    assert.equal(response?.code, 0, `${code}: ${response?.remark}`)
    return response as RemotingCommand
  }

  /** Advances time until timers, delays, POP redelivery and transaction checks have all run. */
  letTimePass(): void {
    for (let second = 0; second < 40; second++) this.broker.advance(1_000)
  }

  /** What the shop has received since the last call and must not know. */
  leaks(): string[] {
    for (const { connectionId, command } of this.broker.frames()) {
      if (connectionId === CONNECTIONS.shop) this.#toShop.push(command)
    }
    const texts = this.#toShop.splice(0).map(({ ext, remark, body }) => {
      return `${JSON.stringify(ext)} ${remark} ${body.toString('latin1')}`
    })
    return texts.filter((text) => text.includes('SECRET'))
  }

  /** Everything on the broker that is not the shop's, as text. */
  outside(): string {
    const { store, agent } = this.broker
    const { consumers, liteClients, locks, clock, offsets, producers, settings } = agent.context
    const isOutside = (name: string): boolean => !OF_SHOP.test(name)
    const { access } = store.state
    const content = store.state.content()
    const queues: unknown[] = []
    store.queues.forEachEnd((topic, queueId, maxOffset) => {
      if (!isOutside(topic) || SHARED.test(topic) || maxOffset === 0) return
      const bodies = messagesOf(this.broker, topic, queueId).map(({ body }) => String(body))
      queues.push([topic, queueId, maxOffset, bodies])
    })
    const resumed = messagesOf(this.broker, SystemTopic.TRANS_HALF).filter(({ properties }) => {
      return properties.get('REAL_TOPIC') === 'Vault'
    })
    const view = {
      topics: [...content.topics].filter(({ topicName }) => isOutside(topicName)),
      groups: [...content.groups].filter(({ groupName }) => isOutside(groupName)),
      offsets: [...content.offsets].filter(
        ([topic, group]) => !SHARED.test(topic) && (isOutside(topic) || isOutside(group)),
      ),
      offset: offsets.query('Vault', 'VaultGroup', 0),
      access: [[...access.users], [...access.acls]],
      queues: queues.sort(),
      halves: resumed.length,
      members: [...consumers.allRegistered()]
        .filter(({ name }) => isOutside(name))
        .map(({ name, members, subscriptions }) => [name, [...members.keys()], [...subscriptions]]),
      lite: [...liteClients.all()]
        .filter(({ group, parent }) => isOutside(group) || isOutside(parent))
        .map(({ id, group, connectionId, queues }) => [id, group, connectionId, [...queues]]),
      isLocked: locks.anyHeld('VaultGroup', clock.monotonicMs()),
      repliesTo: producers.connectionOf('vault-client'),
      permission: settings.brokerPermission,
      cluster: [this.broker.groupChanges, this.broker.port.transfers, this.broker.port.trims],
    }
    return JSON.stringify(view, undefined, 1)
  }

  #request(user: User, code: number, ext: Ext, body: Buffer): RemotingCommand | undefined {
    const response = this.broker.request({ code, ext, body, connectionId: CONNECTIONS[user] })
    if (user === 'shop' && response !== undefined) this.#toShop.push(response)
    return response
  }

  #createResources(): void {
    const create = (code: number, ext: Ext, body?: object) => this.must('bank', code, ext, body)
    create(RequestCode.AUTH_CREATE_USER, { username: 'shop' }, { password: 'shop-password' })
    const entries = SHOP_RESOURCES.map((resource) => {
      return { resource, actions: ['All'], decision: 'Allow' }
    })
    const policies = [{ policyType: 'Custom', entries }]
    create(RequestCode.AUTH_CREATE_ACL, { subject: 'User:shop' }, { policies })
    for (const topic of ['Own', 'OwnLite', 'Vault', 'VaultLite', 'SECRET-topic']) {
      const attributes = topic.endsWith('Lite') ? '+message.type=LITE' : ''
      const queues = { readQueueNums: '1', writeQueueNums: '1', perm: '6' }
      create(RequestCode.UPDATE_AND_CREATE_TOPIC, { topic, ...queues, attributes })
    }
    for (const tenant of ['Own', 'Vault']) {
      const code = RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP
      create(code, {}, { groupName: `${tenant}Group` })
      const attributes = { '+lite.bind.topic': `${tenant}Lite` }
      create(code, {}, { groupName: `${tenant}Readers`, attributes })
    }
  }

  #consumeAsBank(): Tenants['receipt'] {
    const ask = (code: number, ext: Ext, body?: object) => this.must('bank', code, ext, body)
    const subscriptionDataSet = [{ topic: 'Vault', subString: 'SECRET-tag' }]
    ask(
      RequestCode.HEART_BEAT,
      {},
      {
        clientID: 'vault-client',
        producerDataSet: [{ groupName: 'Vault' }],
        consumerDataSet: [{ groupName: 'VaultGroup', subscriptionDataSet }],
      },
    )
    const lite = { group: 'VaultReaders', topic: 'VaultLite', liteTopicSet: ['a', 'SECRET-lite'] }
    const subscriptionSet = [{ action: 'PARTIAL_ADD', clientId: 'vault-client', ...lite }]
    ask(RequestCode.LITE_SUBSCRIPTION_CTL, {}, { subscriptionSet })
    const queue = { consumerGroup: 'VaultGroup', topic: 'Vault', queueId: '0' }
    const mqSet = [{ topic: 'Vault', brokerName: 'broker-a', queueId: 0 }]
    ask(RequestCode.LOCK_BATCH_MQ, {}, { ...queue, clientId: 'vault-client', mqSet })
    const pop = { ...queue, maxMsgNums: '1', invisibleTime: '15000', initMode: '0' }
    const { popTime = '', reviveQid = '' } = ask(RequestCode.POP_MESSAGE, pop).ext
    this.broker.advance(6_000)
    return { popTime, reviveQid }
  }
}

export function propertiesText(properties: Ext): string {
  return formatProperties(new Map(Object.entries(properties)))
}

/** The header of SEND_MESSAGE_V2 and its relatives. */
export function sendHeader(topic: string, properties: Ext = {}): Ext {
  const i = propertiesText(properties)
  return { a: 'Own', b: topic, c: 'TBW102', d: '1', e: '0', f: '0', g: '1', h: '0', i }
}

function protectedLeader(authorizationEnabled: boolean, directory: string | undefined): TestBroker {
  const broker = new TestBroker({
    ...(directory !== undefined && { aclFiles: { directory, file: '' } }),
    access: {
      authenticationEnabled: true,
      authorizationEnabled,
      authenticationWhitelist: [],
      authorizationWhitelist: [],
      firstUsers: [{ accessKey: 'bank', secretKey: 'bank-password' }],
    },
    enableLmq: true,
    enableMultiDispatch: true,
    recallMessageEnable: true,
    transactionTimeOut: 1_000,
    transactionCheckInterval: 10_000,
    transactionCheckMax: 2,
  }).lead()
  broker.connect(CONNECTIONS.bank)
  return broker
}
