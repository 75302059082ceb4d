/** Requests of a client to one broker, in a form that every release understands. */
import assert from 'node:assert/strict'
import { RemotingClient, type RequestInit } from '@ringledger/network'
import {
  type Credentials,
  formatProperties,
  MessageSysFlag,
  parseJsonBody,
  parseOffsetMessageId,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
  signed,
} from '@ringledger/protocol'
import {
  type Popped,
  poppedIn,
  popRequest,
} from '../../../packages/broker/src/service/consuming/pop/pop-client-fake.ts'
import { pullRequest } from '../../harness/pull-request.ts'
import { messagesIn } from '../../load/read-topic.ts'

const TIMEOUT_MS = 60_000
export const PRODUCER_GROUP = 'Producers'

export interface Sent {
  readonly id: string
  readonly queueOffset: number
  readonly physicalOffset: number
}

export class Session implements Disposable {
  readonly client = new RemotingClient()
  readonly #user: Credentials

  private constructor(user: Credentials) {
    this.#user = user
  }

  static async open(address: string, user: Credentials): Promise<Session> {
    const session = new Session(user)
    await session.client.connect(address)
    return session
  }

  [Symbol.dispose](): void {
    this.client.close()
  }

  request(request: RequestInit): Promise<RemotingCommand> {
    return this.client.request(signed(request, this.#user), TIMEOUT_MS)
  }

  /** The request must succeed. */
  async ask(request: RequestInit): Promise<RemotingCommand> {
    const response = await this.request(request)
    const what = `request ${request.code} ${JSON.stringify(request.ext)}: ${response.remark}`
    assert.equal(response.code, ResponseCode.SUCCESS, what)
    return response
  }

  post(code: number, body: object, ext = {}): Promise<RemotingCommand> {
    return this.ask({ code, ext, body: Buffer.from(JSON.stringify(body)) })
  }

  async get(code: number) {
    return parseJsonBody((await this.ask({ code })).body)
  }

  /** The first word of the body is the message's key. */
  async send(topic: string, body: string, properties = {}, queueId = 0): Promise<Sent> {
    const [key] = body.split(' ')
    const all = { UNIQ_KEY: `${topic}-${key}`, KEYS: key, TAGS: 'A', ...properties }
    const sysFlag = 'TRAN_MSG' in all ? MessageSysFlag.TRANSACTION_PREPARED_TYPE : 0
    const { ext } = await this.ask({
      code: RequestCode.SEND_MESSAGE_V2,
      ext: {
        ...{ a: PRODUCER_GROUP, b: topic, c: 'TBW102', d: '1', e: `${queueId}`, f: `${sysFlag}` },
        ...{ g: `${Date.now()}`, h: '0', i: formatProperties(new Map(Object.entries(all))) },
      },
      body: Buffer.from(body),
    })
    const { physicalOffset } = parseOffsetMessageId(ext.msgId)
    return { id: all.UNIQ_KEY, queueOffset: Number(ext.queueOffset), physicalOffset }
  }

  async endTransaction(half: Sent, outcome: number, fromCheck = false): Promise<void> {
    const ext = {
      producerGroup: PRODUCER_GROUP,
      tranStateTableOffset: `${half.queueOffset}`,
      commitLogOffset: `${half.physicalOffset}`,
      commitOrRollback: `${outcome}`,
      fromTransactionCheck: `${fromCheck}`,
      msgId: half.id,
    }
    await this.ask({ code: RequestCode.END_TRANSACTION, ext })
  }

  async subscribe(groupName: string, topic: string): Promise<void> {
    const subscriptionDataSet = [{ topic, subString: '*' }]
    const consumerDataSet = [{ groupName, messageModel: 'CLUSTERING', subscriptionDataSet }]
    await this.post(RequestCode.HEART_BEAT, { clientID: 'consumer', consumerDataSet })
  }

  /** The bodies in the first queue that a consumer group gets. */
  async pull(group: string, topic: string): Promise<string[]> {
    const bodies: string[] = []
    for (let queueOffset = 0; ;) {
      const place = { group, topic, queueId: 0, queueOffset, maxMessages: 32 }
      const { code, remark, ext, body } = await this.request(pullRequest(place))
      assert.ok(ext.nextBeginOffset !== undefined, `${group} pulls ${topic}: ${code} ${remark}`)
      bodies.push(...messagesIn(body).map((message) => String(message?.body)))
      if (Number(ext.nextBeginOffset) <= queueOffset) return bodies
      queueOffset = Number(ext.nextBeginOffset)
    }
  }

  async pop(fields: Record<string, string>): Promise<Popped[]> {
    return poppedIn(await this.request(popRequest(fields)), fields.topic)
  }
}
