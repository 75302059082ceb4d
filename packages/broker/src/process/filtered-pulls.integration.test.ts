import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  decodeMessage,
  msgTotalSize,
  type RemotingCommand,
  RequestCode,
  ResponseCode,
} from '@ringledger/protocol'
import { REQUEST_TIMEOUT_MS, type TestClient, TestNodes } from './node-fake.ts'

const MESSAGES = 3_000
const SENT_TOGETHER = 500
const TOPIC = 'orders'

async function sendNumbered(client: TestClient, number: number): Promise<void> {
  const ext = { a: 'P', b: TOPIC, c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' }
  const code = RequestCode.SEND_MESSAGE_V2
  const request = {
    code,
    ext: { ...ext, i: `number\u0001${number}\u0002` },
    body: Buffer.from('x'),
  }
  const response = await client.remoting.request(request, REQUEST_TIMEOUT_MS)
  assert.equal(response.code, ResponseCode.SUCCESS, response.remark ?? '')
}

/** Asks as Java's push consumer does: the filter is the one of the group. */
function pull(client: TestClient, queueOffset: number): Promise<RemotingCommand> {
  const ext = {
    consumerGroup: 'G',
    topic: TOPIC,
    queueId: '0',
    queueOffset: String(queueOffset),
    maxMsgNums: '32',
    sysFlag: '2',
    commitOffset: '0',
    suspendTimeoutMillis: String(REQUEST_TIMEOUT_MS),
    subVersion: '1',
    expressionType: 'SQL92',
  }
  return client.remoting.request({ code: RequestCode.PULL_MESSAGE, ext }, REQUEST_TIMEOUT_MS)
}

function numbersIn({ body }: RemotingCommand): (string | undefined)[] {
  const numbers: (string | undefined)[] = []
  for (let at = 0; at < body.length; at += msgTotalSize(body, at)) {
    numbers.push(decodeMessage(body, at).properties.get('number'))
  }
  return numbers
}

/**
 * Continues where the broker has looked without a match, until one comes; it may respond in
 * between.
 */
async function found(client: TestClient, queueOffset: number): Promise<RemotingCommand> {
  let offset = queueOffset
  for (;;) {
    const response = await pull(client, offset)
    if (response.code === ResponseCode.SUCCESS) return response
    assert.equal(response.code, ResponseCode.PULL_RETRY_IMMEDIATELY, response.remark ?? '')
    offset = Number(response.ext.nextBeginOffset)
  }
}

test('a consumer that wants one message in a thousand gets each, old and new', async (t) => {
  const group = new TestNodes()
  t.after(() => group.close())
  await group.start(1, { enablePropertyFilter: true })
  const client = await group.client(await group.leader())
  await client.createTopic(TOPIC)
  for (let first = 0; first < MESSAGES; first += SENT_TOGETHER) {
    const numbers = Array.from({ length: SENT_TOGETHER }, (_, at) => first + at)
    await Promise.all(numbers.map((number) => sendNumbered(client, number)))
  }
  const subscription = {
    topic: TOPIC,
    subString: "number IN ('999', '1999', '2999') OR number > 5000",
    subVersion: 1,
    expressionType: 'SQL92',
  }
  const consumer = { groupName: 'G', subscriptionDataSet: [subscription] }
  const body = Buffer.from(JSON.stringify({ clientID: 'c', consumerDataSet: [consumer] }))
  await client.remoting.request({ code: RequestCode.HEART_BEAT, body }, REQUEST_TIMEOUT_MS)

  const numbers: (string | undefined)[] = []
  let offset = 0
  while (offset < MESSAGES) {
    const response = await found(client, offset)
    numbers.push(...numbersIn(response))
    offset = Number(response.ext.nextBeginOffset)
  }
  assert.deepEqual(numbers, ['999', '1999', '2999'])

  const waiting = found(client, offset)
  for (const number of [1, 2, 5_001]) await sendNumbered(client, number)
  assert.deepEqual(numbersIn(await waiting), ['5001'])
})
