import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { LedgerError } from '@ringledger/base'
import {
  decodeCommand,
  encodeCommand,
  RESPONSE_FLAG,
  type RemotingCommand,
} from '@ringledger/protocol'
import { RemotingClient } from './client.ts'
import type { Connection } from './connection.ts'
import type { RemotingListener } from './listener.ts'
import { listening, signal } from './testing.ts'
import { serverSettings, TestCa } from './tls/certificates-fake.ts'
import { NO_TLS_FILES } from './tls/settings.ts'

type OnCommand = (connection: Connection, command: RemotingCommand) => void

async function server(t: TestContext, onCommand: OnCommand): Promise<RemotingListener> {
  return listening(t, {
    onFrame(connection, buffer, start, end) {
      onCommand(connection, decodeCommand(Buffer.from(buffer.subarray(start, end))))
    },
  })
}

async function connected(t: TestContext, listener: RemotingListener): Promise<RemotingClient> {
  const client = new RemotingClient()
  await client.connect(`127.0.0.1:${listener.port}`)
  t.after(() => client.close())
  return client
}

function respond(connection: Connection, request: RemotingCommand, remark: string): void {
  connection.outbox.write(
    encodeCommand({ code: 0, opaque: request.opaque, flag: RESPONSE_FLAG, remark }),
  )
}

function failsWith(code: string): (error: unknown) => boolean {
  return (error) => error instanceof LedgerError && error.code === code
}

test('responses are matched with their requests by opaque, in any order', async (t) => {
  const waiting: [Connection, RemotingCommand][] = []
  const listener = await server(t, (connection, command) => {
    waiting.push([connection, command])
    if (waiting.length < 3) return
    for (const [to, request] of waiting.reverse()) respond(to, request, request.ext.topic!)
  })
  const client = await connected(t, listener)
  const responses = await Promise.all(
    ['a', 'b', 'c'].map((topic) => client.request({ code: 105, ext: { topic } }, 30_000)),
  )
  assert.deepEqual(
    responses.map(({ remark }) => remark),
    ['a', 'b', 'c'],
  )
})

test('a request without a response times out, and its late response is ignored', async (t) => {
  let held: (() => void) | undefined
  const listener = await server(t, (connection, command) => {
    if (command.code === 1) {
      held = () => respond(connection, command, 'late')
    } else {
      held?.()
      respond(connection, command, 'on time')
    }
  })
  const client = await connected(t, listener)
  await assert.rejects(client.request({ code: 1 }, 20), failsWith('TIMEOUT'))
  assert.equal((await client.request({ code: 2 }, 30_000)).remark, 'on time')
})

test('waiting requests end when the server closes the connection, and the client can connect again', async (t) => {
  const listener = await server(t, (connection) => connection.close('test'))
  const client = await connected(t, listener)
  const closed = signal<string>()
  client.onClose = closed.call
  await assert.rejects(client.request({ code: 1 }, 30_000), failsWith('CLOSED'))
  await closed.promise
  await assert.rejects(client.request({ code: 1 }, 30_000), failsWith('CLOSED'))
  assert.throws(() => client.oneway({ code: 1 }), failsWith('CLOSED'))
  await client.connect(client.address)
  assert.equal(client.connected, true)
})

test('requests from the server get one response each, with their opaque', async (t) => {
  const responded = signal<RemotingCommand>()
  const listener = await server(t, (connection, command) => {
    if (command.code === 34) connection.outbox.write(encodeCommand({ code: 40, opaque: 77 }))
    else responded.call(command)
  })
  const client = await connected(t, listener)
  client.onRequest = (command, reply) => reply({ code: 0, remark: `to ${command.code}` })
  client.oneway({ code: 34 })
  const response = await responded.promise
  assert.equal(response.opaque, 77)
  assert.equal(response.remark, 'to 40')
  assert.equal(response.flag, RESPONSE_FLAG)
})

test('an unreachable server, an invalid address and garbage are reported as such', async (t) => {
  const listener = await server(t, (connection) => {
    connection.outbox.write(Buffer.from('garbage that is not a frame'))
  })
  const { port } = listener
  const client = await connected(t, listener)
  await assert.rejects(client.request({ code: 1 }, 30_000), /not a frame/)
  await listener.close()
  const other = new RemotingClient()
  await assert.rejects(other.connect(`127.0.0.1:${port}`), failsWith('CLOSED'))
  for (const address of ['nowhere', 'host:0', 'host:70000', ':9876', 'a:b:1']) {
    await assert.rejects(other.connect(address), failsWith('BAD_REQUEST'))
  }
})

test('requests beyond the limit of waiting ones are rejected and not sent', async (t) => {
  const requests: number[] = []
  const listener = await server(t, (connection, command) => {
    requests.push(command.code)
    if (command.code === 9) respond(connection, command, 'last')
  })
  const client = new RemotingClient({ maxPending: 2 })
  await client.connect(`127.0.0.1:${listener.port}`)
  const first = client.request({ code: 1 }, 30_000)
  const last = client.request({ code: 9 }, 30_000)
  await assert.rejects(client.request({ code: 3 }, 30_000), failsWith('BUSY'))
  await last
  assert.deepEqual(requests, [1, 9])
  await Promise.all([client.close(), assert.rejects(first, failsWith('CLOSED'))])
})

test('a client speaks TLS, and checks the server if it is told so', async (t) => {
  const authority = new TestCa(t)
  const files = authority.sign('broker')
  const listener = await listening(
    t,
    {
      onFrame(connection, buffer, start, end) {
        respond(connection, decodeCommand(Buffer.from(buffer.subarray(start, end))), 'secret')
      },
    },
    { tls: serverSettings(files) },
  )
  const address = `127.0.0.1:${listener.port}`
  const certificate = readFileSync(files.certPath)
  for (const verifiesServer of [false, true]) {
    const trustCertPath = verifiesServer ? authority.certPath : ''
    const client = new RemotingClient({ tls: { ...NO_TLS_FILES, trustCertPath, verifiesServer } })
    t.after(() => client.close())
    await client.connect(address)
    assert.equal(
      (await client.request({ code: 1, body: Buffer.alloc(100_000) }, 30_000)).remark,
      'secret',
    )
    assert.equal(client.certificateEndsAtMs, Date.parse(new X509Certificate(certificate).validTo))
  }
  const trustCertPath = new TestCa(t, 'Other CA').certPath
  const careful = { ...NO_TLS_FILES, trustCertPath, verifiesServer: true }
  const stranger = new RemotingClient({ tls: careful })
  await assert.rejects(stranger.connect(address), /is not trusted .*tls.client.trustCertPath/)
  assert.equal(stranger.connected, false)
  // A public CA certifies everybody, so its certificate must name the host.
  const defaults = getCACertificates()
  setDefaultCACertificates([readFileSync(authority.certPath, 'utf8')])
  t.after(() => setDefaultCACertificates(defaults))
  const trustsPublic = new RemotingClient({ tls: { ...careful, trustCertPath: '' } })
  await assert.rejects(
    trustsPublic.connect(address),
    /is not trusted \(Hostname\/IP does not match/,
  )
  const missing = new RemotingClient({ tls: { ...careful, trustCertPath: '/missing.pem' } })
  await assert.rejects(missing.connect(address), /cannot read \/missing.pem: there is no such file/)
  const clear = await listening(t, { onFrame: () => {} })
  const secure = new RemotingClient({ tls: { ...NO_TLS_FILES, verifiesServer: false } })
  const reason = /it closed the connection during the TLS handshake/
  await assert.rejects(secure.connect(`127.0.0.1:${clear.port}`), reason)
})
