import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  decodeCommand,
  encodeCommand,
  isSignedWith,
  RESPONSE_FLAG,
  signed,
} from '@ringledger/protocol'
import { listening } from '../../network/src/testing.ts'
import { handlers } from './handlers/index.ts'
import type { Log } from './log.ts'
import { RawClient } from './raw-client-fake.ts'
import { runNameServer } from './server.ts'

const NODE = { accessKey: 'node', secretKey: 'node-secret' }
/**
 * Clients need these before they know any broker. 322 is none of them: it keeps the route of a
 * broker alive.
 */
const OPEN = [105, 106]
const FOR_USERS = [101, 206, 219, 224, 304, 311, 312, 313, 901]
const BROKER = {
  ...{ brokerName: 'b', clusterName: 'c', brokerAddr: '127.0.0.1:1', haServerAddr: '127.0.0.1:2' },
  brokerId: 0,
}

test('a protected name server takes changes only from its users, and serves routes to all', async (t) => {
  const lines: string[] = []
  const say = (fields: object, message: string): void => {
    lines.push(`${message} ${JSON.stringify(fields)}`)
  }
  const log: Log = { info: say, warn: say, error: say }
  const options = { listenPort: 0, host: '127.0.0.1', log, users: [NODE] }
  const server = await runNameServer(options)
  t.after(() => server.close())
  const client = await RawClient.connect(server.port)
  t.after(() => client.close())
  const stranger = { accessKey: 'other', secretKey: 'x' }
  for (const code of handlers.keys()) {
    const isOpen = OPEN.includes(code)
    const unsigned = await client.request({ code })
    assert.equal(unsigned.code !== 16, isOpen, `request ${code}`)
    for (const credentials of [stranger, { ...NODE, secretKey: 'wrong-secret' }]) {
      const rejected = await client.request(signed({ code }, credentials))
      if (FOR_USERS.includes(code)) assert.match(rejected.remark, /no broker is registered/)
      else assert.equal(rejected.code !== 16, isOpen, `request ${code}`)
    }
  }
  assert.notEqual((await client.request({ code: 106 })).body.includes('127.0.0.1:1'), true)
  const registration = signed({ code: 103, ext: BROKER }, NODE)
  assert.equal((await client.request(registration)).code, 0)
  assert.equal((await client.request({ code: 106 })).body.includes('127.0.0.1:1'), true)
  const told = lines.filter((line) => line.includes('"reason":"username cannot be null.'))
  assert.equal(told.length, 1, lines.join('\n'))
  assert.match(told[0] ?? '', /^rejected a request .*"request":"PUT_KV_CONFIG \(100\)"/)
  assert.doesNotMatch(lines.join(), /secret/)
})

/** A name server with users, and a master and a follower that respond as `respond` says. */
async function withBrokers(t, respond) {
  const server = await runNameServer({ listenPort: 0, host: '127.0.0.1', users: [NODE] })
  t.after(() => server.close())
  const client = await RawClient.connect(server.port)
  t.after(() => client.close())
  for (const brokerId of [0, 1]) {
    const { port } = await listening(t, {
      onFrame(connection, buffer, start, end) {
        const request = decodeCommand(buffer.subarray(start, end))
        const response = { ...respond(request, brokerId), opaque: request.opaque }
        connection.outbox.write(encodeCommand({ ...response, flag: RESPONSE_FLAG }))
      },
    })
    const ext = { ...BROKER, brokerId, brokerAddr: `127.0.0.1:${port}` }
    assert.equal((await client.request(signed({ code: 103, ext }, NODE))).code, 0)
  }
  return client
}

const SHOP = { accessKey: 'shop', secretKey: 'shop-secret' }
const VERIFIED = { code: 0, ext: { signedBy: 'shop' } }
const REJECTED = { code: 16, remark: 'check signature failed.' }

test("a user of the brokers may read lists, but not change or read the name server's settings", async (t) => {
  const client = await withBrokers(t, (request) =>
    isSignedWith(SHOP.secretKey, request) ? VERIFIED : REJECTED,
  )
  const ext = { ...BROKER, cluster: 'c', namespace: 'ORDER_TOPIC_CONFIG', key: 'T' }
  for (const code of handlers.keys().filter((code) => !OPEN.includes(code))) {
    const response = await client.request(signed({ code, ext }, SHOP))
    if (FOR_USERS.includes(code)) assert.ok([0, 22].includes(response.code), `request ${code}`)
    else assert.equal(response.code, 16, `request ${code}`)
    const forged = await client.request(signed({ code, ext }, { ...SHOP, secretKey: 'x' }))
    assert.deepEqual([forged.code, forged.body.length], [16, 0], `request ${code}`)
  }
  const claims = { namespace: 'RINGLEDGER_SUPERSEDED', key: 'former-id' }
  assert.equal((await client.request({ code: 101, ext: claims })).code, 22)
  assert.equal((await client.request({ code: 219, ext: claims })).code, 16)
  const limits = { code: 106, ext: { withLimits: 'true' } }
  assert.equal((await client.request(limits)).ext.limits, undefined)
  assert.ok((await client.request(signed(limits, NODE))).ext.limits)
})

test('sites and the records of brokers need a verified signature, also in an outage', async (t) => {
  let verdict = REJECTED
  const client = await withBrokers(t, () => verdict)
  const atSite = { ...BROKER, brokerId: 2, siteName: 'west', groupId: 'id' }
  await client.request(signed({ code: 103, ext: atSite }, NODE))
  const table = { code: 106, language: 'OTHER' }
  const records = { code: 219, ext: { namespace: 'RINGLEDGER_KNOWN_BROKERS' } }
  const shown = async (request) => {
    const { code, body } = await client.request(request)
    return code === 0 ? body.includes('west') : code
  }
  assert.deepEqual([await shown(table), await shown(records)], [false, 16])
  const asShop = async () => [await shown(signed(table, SHOP)), await shown(signed(records, SHOP))]
  assert.deepEqual(await asShop(), [16, 16])
  verdict = VERIFIED
  assert.deepEqual(await asShop(), [true, true])
  verdict = { code: 1, remark: 'starting' }
  assert.deepEqual(await asShop(), [1, 1])
  for (const request of [table, records]) {
    assert.equal(await shown(signed(request, NODE)), true)
    assert.equal(await shown(signed(request, { ...NODE, secretKey: 'wrong' })), 1)
  }
})

test('only a broker that has verified the signature counts, and the master comes first', async (t) => {
  let responses = []
  const client = await withBrokers(t, (_request, brokerId) => responses[brokerId])
  const list = (...given) => {
    responses = given
    return client.request(signed({ code: 206 }, SHOP))
  }
  assert.match((await list({ code: 0 }, { code: 0 })).remark, /has no authentication/)
  assert.equal((await list({ code: 0 }, VERIFIED)).code, 0)
  assert.equal((await list(REJECTED, VERIFIED)).code, 16)
})

test('logLevel changes at run time, and debug lines name requests without their content', async (t) => {
  const lines: string[] = []
  const say = (fields) => lines.push(JSON.stringify(fields))
  const log = { info: say, warn: say, error: say, debug: say }
  const server = await runNameServer({ listenPort: 0, host: '127.0.0.1', log })
  t.after(() => server.close())
  const client = await RawClient.connect(server.port)
  t.after(() => client.close())
  const loggedAt = async (level: string) => {
    await client.request({ code: 318, body: Buffer.from(`logLevel=${level}`) })
    lines.length = 0
    await client.request({ code: 216, ext: { topic: 'T', Signature: 'secret' } })
    assert.doesNotMatch(lines.join(), /secret/)
    return lines.map((line) => JSON.parse(line).code)
  }
  assert.deepEqual(await loggedAt('debug'), ['namesrv.topic_deleted', 'request.completed'])
  assert.deepEqual(await loggedAt('info'), ['namesrv.topic_deleted'])
  assert.deepEqual(await loggedAt('warn'), [])
})
