import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { type TestContext, test } from 'node:test'
import { connect, createServer as createTlsServer, type TLSSocket } from 'node:tls'
import { encodeCommand, RequestCode } from '@ringledger/protocol'
import { listenOn, probePort } from '../../../network/src/listen.ts'
import { silentLog } from '../../../network/src/log.ts'
import { serverSettings, TestCa } from '../../../network/src/tls/certificates-fake.ts'
import { RequestRelay } from './request-relay.ts'

const LOCAL = { host: '127.0.0.1', port: 0 }
const REQUEST = encodeCommand({ code: RequestCode.SEND_MESSAGE_V2, flag: 0, opaque: 1 })

/** A relay that verifies the certificates that clients offer, and a broker that sends back its input. */
async function relayed(context: TestContext, trust = {}, log = silentLog) {
  // The relay reads its files again after some time, and then forgets its session.
  context.mock.method(performance, 'now', () => 0)
  const files = new TestCa(context).sign('any')
  const [cert, key, ca] = [files.certPath, files.keyPath, files.trustCertPath].map((path) =>
    readFileSync(path),
  )
  const hops = []
  const secure = createTlsServer({ cert, key, ca, requestCert: true, rejectUnauthorized: false })
  secure.on('secureConnection', (socket: TLSSocket) => {
    const isProved = socket.getPeerCertificate().raw !== undefined
    hops.push({ isProved, isResumed: socket.isSessionReused() })
    socket.on('error', () => {}).pipe(socket)
  })
  const broker = createServer((socket) => secure.emit('connection', socket))
  const target = { ...LOCAL, port: await listenOn(broker, LOCAL), key: undefined }
  const address = { ...LOCAL, port: await probePort(LOCAL) }
  const relay = new RequestRelay({
    ...{ ...address, vipPort: 0, log, intercept: () => undefined },
    tls: {
      server: serverSettings(files, { clientCertificate: 'optional', verifiesClients: true }),
      client: { ...files, verifiesServer: true, ...trust },
    },
  })
  context.after(() => [relay.close(), broker.close()])
  await relay.listen()
  relay.forwardTo(target)
  const visit = async (options = {}) => {
    const socket = connect({ ...address, rejectUnauthorized: false, ...options })
    context.after(() => socket.destroy())
    socket.on('error', () => {}).write(REQUEST)
    await once(socket, 'data')
    const session = socket.getSession()
    return { session, isResumed: socket.isSessionReused(), hop: hops.shift() }
  }
  return { visit, address, member: { cert, key } }
}

test('a broker that is not trusted gets no request, and the log says what to do', async (context) => {
  const line = Promise.withResolvers<string>()
  const trust = { trustCertPath: new TestCa(context, 'Other CA').certPath }
  const { address } = await relayed(context, trust, (_level, text) => {
    if (/not trusted/.test(text)) line.resolve(text)
  })
  const socket = connect({ ...address, rejectUnauthorized: false })
  context.after(() => socket.destroy())
  socket.on('error', () => {}).write(REQUEST)
  assert.match(await line.promise, /no TLS with 127.0.0.1: .*tls.client.trustCertPath/)
})

test('hops resume their sessions, and prove no more than their clients', async (context) => {
  const { visit, member } = await relayed(context)
  assert.deepEqual((await visit(member)).hop, { isProved: true, isResumed: false })
  const { session, hop } = await visit()
  assert.deepEqual(hop, { isProved: false, isResumed: false })
  assert.deepEqual((await visit(member)).hop, { isProved: true, isResumed: true })
  const again = await visit({ session })
  assert.deepEqual([again.isResumed, again.hop], [true, { isProved: false, isResumed: true }])
})
