import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage, msgTotalSize, RequestCode, ResponseCode } from '@ringledger/protocol'
import { type TestClient, TestNodes } from './node-fake.ts'

const TIMEOUT_MS = 20_000
const POLL_MS = 5_000
const INVISIBLE_MS = 1_000
const MESSAGES = 2_000
const SENT_TOGETHER = 100
const BODY_BYTES = 1_000
const TOPIC = 'orders'

/** The next messages for the group; none when there is none for a while. */
async function pop(client: TestClient, invisibleMs: number): Promise<number[]> {
  const ext = {
    consumerGroup: 'G',
    topic: TOPIC,
    queueId: '-1',
    maxMsgNums: '32',
    invisibleTime: String(invisibleMs),
    pollTime: String(POLL_MS),
    bornTime: String(Date.now()),
    initMode: '0',
    order: 'false',
  }
  const { code, remark, body } = await client.remoting.request(
    { code: RequestCode.POP_MESSAGE, ext },
    TIMEOUT_MS,
  )
  if (code === ResponseCode.POLLING_TIMEOUT) return []
  assert.equal(code, ResponseCode.SUCCESS, remark ?? '')
  const numbers = []
  for (let at = 0; at < body.length; at += msgTotalSize(body, at)) {
    const message = decodeMessage(body, at)
    assert.equal(message.topic, TOPIC)
    numbers.push(Number.parseInt(message.body.toString(), 10))
  }
  return numbers
}

async function popAll(client: TestClient, invisibleMs: number): Promise<void> {
  const popped = new Set<number>()
  while (popped.size < MESSAGES) {
    for (const number of await pop(client, invisibleMs)) popped.add(number)
  }
}

test('popped messages return at this leader and at the next, out of memory and files', async (t) => {
  const group = new TestNodes()
  t.after(() => group.close())
  // The log in memory reaches back over a part of the messages only.
  await group.start(3, { logArenaSizeBytes: 1024 * 1024, maxMessageSize: 64 * 1024 })
  const leader = await group.leader()
  const client = await group.client(leader)
  await client.createTopic(TOPIC)
  for (let first = 0; first < MESSAGES; first += SENT_TOGETHER) {
    const numbers = Array.from({ length: SENT_TOGETHER }, (_, at) => first + at)
    const store = (number: number) =>
      client.store(TOPIC, number % 4, String(number).padEnd(BODY_BYTES))
    await Promise.all(numbers.map(store))
  }
  await popAll(client, INVISIBLE_MS)
  await popAll(client, INVISIBLE_MS)
  await group.stop(leader)
  await popAll(await group.client(await group.leader()), TIMEOUT_MS)
})
