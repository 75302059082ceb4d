import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { REQUEST_TIMEOUT_MS, type TestClient, TestNodes } from './node-fake.ts'

const SENDS = 200

async function settle(client: TestClient, forMs: number, helper: string): Promise<void> {
  const ext = { forMs: String(forMs), helper }
  const request = { code: RequestCode.SETTLE_ROUTES, ext }
  assert.equal((await client.remoting.request(request, REQUEST_TIMEOUT_MS)).code, 0)
}

async function end(client: TestClient, queueId: string): Promise<number> {
  const request = { code: RequestCode.GET_MAX_OFFSET, ext: { topic: 'orders', queueId } }
  return Number((await client.remoting.request(request, REQUEST_TIMEOUT_MS)).ext.offset)
}

for (const threads of ['folded', 'separate'] as const) {
  test(`threads=${threads}: a new broker group forwards sends to an old one, then stores them itself`, async (t) => {
    const groups = [new TestNodes(), new TestNodes()]
    t.after(() => Promise.all(groups.map((group) => group.close())))
    for (const group of groups) await group.start(1, { threads, networkThreads: 2 })
    const [old, added] = await Promise.all(
      groups.map(async (group) => group.client(await group.leader())),
    )
    for (const client of [old!, added!]) await client.createTopic('orders')
    const helper = `127.0.0.1:${groups[0]?.nodes[0]?.settings.listenPort}`

    await settle(added!, 600_000, helper)
    const bodies = Array.from({ length: SENDS }, (_, at) => String(at))
    await Promise.all(bodies.map((body) => added!.store('orders', 1, body)))
    assert.deepEqual(await old!.readQueue('orders', 1, SENDS), bodies)
    assert.equal(await end(added!, '1'), 0)

    await settle(added!, 0, helper)
    while ((await end(added!, '2')) === 0) await added!.store('orders', 2, 'own')
  })
}
