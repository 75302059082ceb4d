import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { type TestContext, test } from 'node:test'
import { InjectedDefect } from '@ringledger/base'
import { RemotingClient } from '@ringledger/network'
import { encodeCommand } from '@ringledger/protocol'
import { FakeLedger } from './ledger-fake.ts'
import { type ClientLimits, LedgerListener } from './ledger-listener.ts'
import { LedgerService } from './ledger-service.ts'

async function listening(
  context: TestContext,
  limits: Partial<ClientLimits> = {},
): Promise<{ ledger: FakeLedger; client: RemotingClient; port: number; log: string[] }> {
  const ledger = new FakeLedger()
  const log: string[] = []
  const service = new LedgerService({
    ledger,
    log: () => {},
    group: 'g',
    selfId: 'n0',
    clients: new Map(),
  })
  const listener = new LedgerListener({
    host: '127.0.0.1',
    port: 0,
    service,
    log: (_level, line) => log.push(line),
    limits,
  })
  await listener.listen()
  const client = new RemotingClient()
  await client.connect(`127.0.0.1:${listener.port}`)
  context.after(async () => {
    await client.close()
    await listener.close()
  })
  return { ledger, client, port: listener.port, log }
}

/** The longest time for a response. Only a test that has failed waits so long. */
const LIMIT_MS = 60_000
const APPEND = { code: 50001, body: Buffer.from('{"body":"AA=="}') }

test('as with DLedger, the code in the header of a response is always 200', async (context) => {
  const { client } = await listening(context)
  const good = await client.request(APPEND, LIMIT_MS)
  assert.deepEqual([good.code, JSON.parse(good.body.toString()).code], [200, 200])
  const bad = await client.request({ code: 50001, body: Buffer.from('{"body":7}') }, LIMIT_MS)
  assert.deepEqual([bad.code, JSON.parse(bad.body.toString()).code], [200, 411])
  assert.equal(bad.remark, 'body must be a Base64 string')
})

test('a body that is not a JSON object gets a response with the reason', async (context) => {
  const { client } = await listening(context)
  for (const text of ['', 'hello', '[1]']) {
    const response = await client.request({ code: 50002, body: Buffer.from(text) }, LIMIT_MS)
    assert.equal(JSON.parse(response.body.toString()).code, 411)
    assert.notEqual(response.remark, undefined)
  }
})

test('requests beyond the limit of a connection wait until an earlier one gets a response', async (context) => {
  const { ledger, client } = await listening(context, { maxRequests: 3 })
  const gate = Promise.withResolvers<void>()
  const full = Promise.withResolvers<void>()
  ledger.gate = gate.promise
  const append = ledger.appendBatch.bind(ledger)
  let most = 0
  ledger.appendBatch = (bodies) => {
    const result = append(bodies)
    most = Math.max(most, ledger.appendsInFlight)
    if (ledger.appendsInFlight === 3) full.resolve()
    return result
  }
  const responses = Array.from({ length: 20 }, () => client.request(APPEND, 10_000))
  await full.promise
  gate.resolve()
  await Promise.all(responses)
  assert.equal(ledger.entries.length, 20)
  assert.equal(most, 3)
})

test('the bytes of all open requests are bounded across connections', async (context) => {
  const { client, ledger, port } = await listening(context, { maxRequestBytes: 1 })
  const second = new RemotingClient()
  await second.connect(`127.0.0.1:${port}`)
  context.after(() => second.close())
  const both = [client, second, client, second].map((one) => one.request(APPEND, LIMIT_MS))
  await Promise.all(both)
  assert.equal(ledger.entries.length, 4)
})

test('bytes that are not a frame close the connection, and the log says why', async (context) => {
  const { port, log } = await listening(context)
  const badHeader = encodeCommand({ code: 50001, opaque: 1, body: APPEND.body })
  badHeader[8] = 0x5b
  for (const bytes of [Buffer.from('GET / HTTP/1.1\r\n\r\n'), badHeader]) {
    const socket = connect(port, '127.0.0.1')
    socket.write(bytes)
    await once(socket.resume(), 'close')
  }
  assert.equal(log.length, 2)
  assert.match(
    log[0] ?? '',
    /^closed the connection of 127\.0\.0\.1:\d+: invalid frame length \(limit 16777216 bytes\)$/,
  )
  assert.match(log[1] ?? '', /closed the connection of 127\.0\.0\.1:\d+: .*header/)
})

test('an exception fails its request, or else its connection', async (context) => {
  const { ledger, client, port, log } = await listening(context)
  const inject = () => {
    throw new InjectedDefect('planned')
  }
  context.mock.method(ledger, 'appendBatch', inject, { times: 1 })
  const failed = await client.request(APPEND, LIMIT_MS)
  assert.equal(failed.remark, 'internal error of the server: InjectedDefect: planned')
  assert.equal(JSON.parse(failed.body.toString()).mayCommit, true)
  const other = new RemotingClient()
  await other.connect(`127.0.0.1:${port}`)
  context.mock.method(LedgerService.prototype, 'respond', inject, { times: 1 })
  await assert.rejects(other.request(APPEND, LIMIT_MS), { code: 'CLOSED' })
  assert.equal(JSON.parse((await client.request(APPEND, LIMIT_MS)).body.toString()).code, 200)
  assert.match(log.join('\n'), /the connection of \S+ failed: InjectedDefect/)
})
