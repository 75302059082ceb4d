import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { REQUEST_TIMEOUT_MS, TestNodes } from './node-fake.ts'

const QUEUES = 4
const TRANSFERS = 4
/** Unanswered sends of a connection. */
const WINDOW = 8
/** What a client sends again. */
const REPEATED: readonly number[] = [ResponseCode.SERVICE_NOT_AVAILABLE, ResponseCode.SYSTEM_ERROR]

for (const threads of ['folded', 'separate'] as const) {
  test(`threads=${threads}: every send gets a response while leadership is transferred`, async (t) => {
    const group = new TestNodes()
    t.after(() => group.close())
    await group.start(3, { threads, networkThreads: 2 })
    const clients = await Promise.all(group.nodes.map((node) => group.client(node)))
    await clients[group.nodes.indexOf(await group.leader())]!.createTopic('moved')
    const stored: { queueId: number; queueOffset: number; body: string }[] = []
    const rejected: string[] = []
    let isOver = false
    const produce = async (number: number): Promise<void> => {
      const client = clients[number % clients.length]!
      for (let at = 0; !isOver; at++) {
        const queueId = number % QUEUES
        const body = `${number}:${at}`
        const { code, remark, ext } = await client.send('moved', queueId, body)
        if (code === 0) stored.push({ queueId, queueOffset: Number(ext.queueOffset), body })
        else if (!REPEATED.includes(code)) rejected.push(`${code} ${remark}`)
      }
    }
    const producers = Array.from({ length: clients.length * WINDOW }, (_, at) => produce(at))
    for (let time = 0; time < TRANSFERS; time++) {
      const from = group.nodes.indexOf(await group.leader())
      const to = (from + 1) % group.nodes.length
      const ext = { brokerId: String(to + 1) }
      const request = { code: RequestCode.CONTROLLER_ELECT_MASTER, ext }
      await clients[from]!.remoting.request(request, REQUEST_TIMEOUT_MS)
      await clients[to]!.send('moved', 0, 'after')
    }
    isOver = true
    // Rejects when a send gets no response.
    await Promise.all(producers)
    assert.deepEqual(rejected, [])
    const reader = await group.client(await group.leader())
    for (let queueId = 0; queueId < QUEUES; queueId++) {
      const mine = stored.filter((one) => one.queueId === queueId)
      const count = Math.max(...mine.map(({ queueOffset }) => queueOffset)) + 1
      const bodies = await reader.readQueue('moved', queueId, count)
      for (const { queueOffset, body } of mine) assert.equal(bodies[queueOffset], body)
    }
  })
}
