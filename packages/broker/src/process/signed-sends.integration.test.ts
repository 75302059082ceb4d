import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Credentials, RequestCode, signed } from '@ringledger/protocol'
import type { AccessSettings } from '../../../settings/src/access-keys.ts'
import { REQUEST_TIMEOUT_MS, TestNodes } from './node-fake.ts'

const ROOT = { accessKey: 'root', secretKey: 'root-secret' }
const SHOP = { accessKey: 'shop', secretKey: 'shop-secret' }
/** So that the test's group can make its first topic. */
const FREE = [RequestCode.UPDATE_AND_CREATE_TOPIC]
const ACCESS: AccessSettings = {
  authenticationEnabled: true,
  authorizationEnabled: true,
  authenticationWhitelist: FREE,
  authorizationWhitelist: FREE,
  firstUsers: [ROOT],
  innerCredentials: ROOT,
}
const TOPIC = 'orders'
const TO_SEND = {
  policies: [{ entries: [{ resource: `Topic:${TOPIC}`, actions: ['Pub'], decision: 'Allow' }] }],
}

for (const threads of ['folded', 'separate'] as const) {
  test(`with threads=${threads} a user sends until its permission or its secret changes`, async (t) => {
    const group = new TestNodes()
    t.after(() => group.close())
    await group.start(1, { threads, networkThreads: 2, access: ACCESS })
    const node = await group.leader()
    // With two network threads they may belong to different ones.
    const clients = await Promise.all(Array.from({ length: 4 }, () => group.client(node)))
    const [admin] = clients
    await admin!.createTopic(TOPIC)
    const change = async (code: number, ext: Record<string, string>, body: object) => {
      const request = signed({ code, ext, body: Buffer.from(JSON.stringify(body)) }, ROOT)
      assert.equal((await admin!.remoting.request(request, REQUEST_TIMEOUT_MS)).code, 0)
    }
    const send = async (by: Credentials): Promise<number[]> => {
      const ext = { a: 'P', b: TOPIC, c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0', i: '' }
      const body = Buffer.from('order')
      const request = signed({ code: RequestCode.SEND_MESSAGE_V2, ext, body }, by)
      const responses = clients.flatMap(({ remoting }) =>
        Array.from({ length: 10 }, () => remoting.request(request, REQUEST_TIMEOUT_MS)),
      )
      return [...new Set((await Promise.all(responses)).map(({ code }) => code))]
    }
    await change(RequestCode.AUTH_CREATE_USER, { username: 'shop' }, { password: SHOP.secretKey })
    assert.deepEqual(await send(SHOP), [16])
    await change(RequestCode.AUTH_CREATE_ACL, { subject: 'User:shop' }, TO_SEND)
    for (let round = 0; round < 5; round++) assert.deepEqual(await send(SHOP), [0])
    assert.deepEqual(await send({ ...SHOP, secretKey: 'guess' }), [16])
    assert.deepEqual(await send(SHOP), [0])
    await change(RequestCode.AUTH_UPDATE_USER, { username: 'shop' }, { password: 'changed' })
    assert.deepEqual(await send(SHOP), [16])
    assert.deepEqual(await send({ ...SHOP, secretKey: 'changed' }), [0])
    const right = { subject: 'User:shop', resource: `Topic:${TOPIC}` }
    await change(RequestCode.AUTH_DELETE_ACL, right, {})
    assert.deepEqual(await send({ ...SHOP, secretKey: 'changed' }), [16])
  })
}
