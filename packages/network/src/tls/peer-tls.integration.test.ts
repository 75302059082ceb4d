import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { type TestContext, test } from 'node:test'
import { PeerHub, type PeerHubOptions } from '../peer-hub.ts'
import { TestCa } from './certificates-fake.ts'
import { checkPeerTls } from './peer-tls.ts'
import type { PeerTlsSettings, TlsFiles, TlsMode } from './settings.ts'

const MESSAGE = { type: 'timeoutNow', from: 'n1', to: 'n0', term: 7 }

async function start(t: TestContext, selfId: string, options: Partial<PeerHubOptions>) {
  const events = new EventEmitter()
  const lines: string[] = []
  const hub = new PeerHub(
    {
      selfId,
      group: 'g',
      segmentBytes: 1024,
      maxEntryBytes: 512,
      host: '127.0.0.1',
      port: 0,
      peers: [],
      refusedBackoffMs: 20,
      log: (_level, line) => {
        lines.push(line)
        events.emit('line')
      },
      ...options,
    },
    {
      onMessage: (_from, message, payload, start, end) =>
        events.emit('message', message, Buffer.from(payload.subarray(start, end))),
      onConnected: () => events.emit('connected'),
      onDisconnected: () => events.emit('disconnected'),
    },
  )
  await hub.listen()
  t.after(() => hub.close())
  const told = async (expected: RegExp): Promise<void> => {
    while (!lines.some((line) => expected.test(line))) await once(events, 'line')
  }
  return { hub, events, lines, told }
}

type Tls = PeerTlsSettings | undefined

/** Two members; n1 is the one that connects. */
async function pair(t: TestContext, tlsOf0: Tls, tlsOf1: Tls) {
  const n0 = await start(t, 'n0', {
    peers: [{ id: 'n1', host: '127.0.0.1', port: 1 }],
    tls: tlsOf0,
  })
  const peers = [{ id: 'n0', host: '127.0.0.1', port: n0.hub.port }]
  const n1 = await start(t, 'n1', { peers, tls: tlsOf1 })
  return { n0, n1 }
}

test('members speak TLS as soon as both understand it, and clear text until then', async (t) => {
  const authority = new TestCa(t)
  const files = authority.sign('group')
  const tls = (mode: TlsMode): PeerTlsSettings => ({ ...files, mode })
  const cases = [
    [tls('enforcing'), tls('enforcing'), true],
    [tls('permissive'), tls('enforcing'), true],
    [tls('enforcing'), tls('permissive'), true],
    [tls('permissive'), tls('permissive'), true],
    [undefined, tls('permissive'), false],
    [tls('permissive'), undefined, false],
    [tls('disabled'), undefined, false],
  ] as const
  for (const [tlsOf0, tlsOf1, isSecure] of cases) {
    const { n0, n1 } = await pair(t, tlsOf0, tlsOf1)
    const secure = isSecure ? ', TLS\\)' : '\\)'
    await n0.told(new RegExp(`^peer n1 connected \\(127.0.0.1:\\d+${secure}$`))
    await n1.told(new RegExp(`^peer n0 connected \\(127.0.0.1:\\d+${secure}$`))
    const bytes = Buffer.alloc(300_000, 'entry ')
    const arrived = once(n0.events, 'message')
    const piece = { buffer: bytes, offset: 0, sizeBytes: bytes.length, position: 0 }
    assert.equal(n1.hub.send('n0', MESSAGE, [piece]), true)
    const [message, payload] = await arrived
    assert.equal(message.term, 7)
    assert.ok(bytes.equals(payload))
    while (n1.hub.queuedBytes('n0') > 0) await new Promise((resolve) => setImmediate(resolve))
    assert.equal(n1.hub.unflushedPosition(), Number.POSITIVE_INFINITY)
    await Promise.all([n0.hub.close(), n1.hub.close()])
  }
})

test('a peer without a certificate of the group gets no link, whoever connects', async (t) => {
  const group: TlsFiles = new TestCa(t).sign('group')
  const stranger: TlsFiles = new TestCa(t, 'Other CA').sign('group')
  const enforcing = { ...group, mode: 'enforcing' } as const
  const clear = await pair(t, enforcing, undefined)
  await clear.n0.told(/peer connection with 127.0.0.1:\d+ failed: it does not use TLS/)
  const other = await pair(t, enforcing, {
    ...stranger,
    trustCertPath: group.certPath,
    mode: 'enforcing',
  })
  await other.n1.told(/peer connection with n0 .*certificate/)
  const deceived = { ...stranger, trustCertPath: group.trustCertPath, mode: 'enforcing' } as const
  const third = await pair(t, enforcing, deceived)
  await third.n0.told(/peer connection with 127.0.0.1:\d+ failed: its certificate is not trusted/)
  const old = await pair(t, undefined, enforcing)
  await old.n0.told(/peer connection with 127.0.0.1:\d+ failed: it uses TLS, but the peer port/)
  for (const { n0, n1 } of [clear, other, third, old]) {
    assert.equal(n0.hub.isConnected('n1') || n1.hub.isConnected('n0'), false)
  }
})

test('settings with which members could not meet are rejected', (t) => {
  const files = new TestCa(t).sign('group')
  const enforcing = { ...files, mode: 'enforcing' } as const
  checkPeerTls(enforcing)
  checkPeerTls({ ...enforcing, certPath: '', mode: 'disabled' })
  assert.throws(() => checkPeerTls({ ...enforcing, certPath: '' }), /need a certificate/)
  assert.throws(() => checkPeerTls({ ...enforcing, trustCertPath: '' }), /signed by a CA/)
})
