import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Connection, RemotingListener } from '@ringledger/network'
import { decodeCommand, encodeCommand, RESPONSE_FLAG } from '@ringledger/protocol'
import { TestNodes } from './node-fake.ts'

interface Registered {
  /** Absent when a single topic is told. */
  topicConfigSerializeWrapper?: { topicConfigTable: Record<string, { order: boolean }> }
}

test('a topic that a name server lists as ordered is registered as ordered', async (t) => {
  const ordered = Promise.withResolvers<string[]>()
  const table = Buffer.from('{"table":{"orders":"Tested:4","unknown":"Tested:4"}}')
  const nameServer = new RemotingListener(
    {
      onFrame: (connection: Connection, bytes: Buffer, start: number, end: number) => {
        const { opaque, body } = decodeCommand(bytes.subarray(start, end))
        connection.outbox.write(
          encodeCommand({ code: 0, opaque, flag: RESPONSE_FLAG, body: table }),
        )
        if (body.length === 0) return
        const registered = JSON.parse(body.toString()) as Registered
        const topics = Object.entries(
          registered.topicConfigSerializeWrapper?.topicConfigTable ?? {},
        )
        const names = topics.filter(([, { order }]) => order).map(([name]) => name)
        if (names.length > 0) ordered.resolve(names)
      },
    },
    { host: '127.0.0.1', port: 0 },
  )
  await nameServer.listen()
  const group = new TestNodes()
  t.after(async () => {
    await group.close()
    await nameServer.close()
  })
  await group.start(1, { nameServers: [`127.0.0.1:${nameServer.port}`] })
  await (await group.client(await group.leader())).createTopic('orders')
  assert.deepEqual(await ordered.promise, ['orders'])
})
