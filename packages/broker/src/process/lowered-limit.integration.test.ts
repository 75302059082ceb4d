import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { closeSync, openSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { REQUEST_TIMEOUT_MS, TestNodes } from './node-fake.ts'

const LARGEST_BYTES = 16_515_072
/** The second message just misses the first segment, so its padding is as long as itself. */
const SEGMENT_BYTES = 2 * LARGEST_BYTES

test('the largest messages are replicated, repaired, read and retried under the lowest maxMessageSize', async (t) => {
  const group = new TestNodes()
  t.after(() => group.close())
  await group.start(3, {
    maxMessageSize: LARGEST_BYTES,
    mappedFileSizeCommitLog: SEGMENT_BYTES,
    messageDelayLevel: '1s',
  })
  const body = randomBytes(LARGEST_BYTES)
  const read = async (node, topic, offset) => {
    const message = await (await group.client(node)).message(topic, 0, offset)
    assert.ok(message.body.equals(body))
    return message
  }
  const restart = async (node, change = (_) => {}) => {
    await group.stop(node)
    change(node.settings)
    const next = await group.restart({ settings: { ...node.settings, maxMessageSize: 1024 } })
    await next.broker.whenServing
    for (const offset of [0, 1]) await read(next, 'started', offset)
  }
  const first = await group.leader()
  const [emptied, corrupted] = group.nodes.filter((node) => node !== first)
  const producer = await group.client(first)
  for (const _ of [0, 1]) await producer.store('started', 0, body)
  const { physicalOffset } = await read(corrupted, 'started', 1)

  await restart(emptied, ({ storePathRootDir }) => rmSync(storePathRootDir, { recursive: true }))
  await restart(corrupted, ({ storePathDLedgerCommitLog, storePathRootDir }) => {
    const file = openSync(join(storePathDLedgerCommitLog, '0'.repeat(20)), 'r+')
    writeSync(file, 'corruption', LARGEST_BYTES / 2)
    closeSync(file)
    rmSync(join(storePathRootDir, 'consumequeue'), { recursive: true })
  })
  await group.stop(first)

  const leader = await group.leader()
  const client = await group.client(leader)
  const rejected = await client.send('started', 0, Buffer.alloc(1025))
  assert.equal(rejected.code, ResponseCode.MESSAGE_ILLEGAL)
  const ext = { offset: physicalOffset, group: 'readers', delayLevel: 1, originTopic: 'started' }
  const request = { code: RequestCode.CONSUMER_SEND_MSG_BACK, ext }
  const { code, remark } = await client.remoting.request(request, REQUEST_TIMEOUT_MS)
  assert.equal(code, ResponseCode.SUCCESS, remark)
  await read(leader, '%RETRY%readers', 0)
})
