import assert from 'node:assert/strict'
import { test } from 'node:test'
import { signed } from '@ringledger/protocol'
import { handlers } from './handlers/index.ts'
import type { Log } from './log.ts'
import { RawClient } from './raw-client-fake.ts'
import { runNameServer } from './server.ts'

const NODE = { accessKey: 'node', secretKey: 'node-secret' }
/**
 * Clients need these before they know any broker. 322 is none of them: it keeps the route of a
 * broker alive.
 */
const OPEN = [101, 105, 106, 206, 219, 224, 304, 311, 312, 313, 901]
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
      assert.equal(rejected.code !== 16, isOpen, `request ${code}`)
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
