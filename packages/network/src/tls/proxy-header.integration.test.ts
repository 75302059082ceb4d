import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { connect } from 'node:tls'
import type { Connection } from '../connection.ts'
import { dial, frame, listening, receiving } from '../testing.ts'
import { serverSettings } from './certificates-fake.ts'
import { loadBalancers, readProxyHeader } from './proxy-header.ts'
import { NO_TLS_FILES } from './settings.ts'

const SIGNATURE = '0d0a0d0a000d0a515549540a'
const IPV4 = Buffer.from(`${SIGNATURE}2111000f0102030405060708115c2a9b030000`, 'hex')
const IPV6 = Buffer.from(
  `${SIGNATURE}21210024fd00000000000000000000000000000100000000000000000000000000000002115c2a9b`,
  'hex',
)
const TEXT = Buffer.from('PROXY TCP4 1.2.3.4 5.6.7.8 4444 10911\r\n')

test('both versions name the client, also when they arrive byte by byte', () => {
  const cases = [
    [TEXT, '1.2.3.4'],
    [IPV4, '1.2.3.4'],
    [IPV6, 'fd00:0:0:0:0:0:0:1'],
  ] as const
  for (const [bytes, address] of cases) {
    const client = { address, port: 4444 }
    const expected = { sizeBytes: bytes.length, client }
    assert.deepEqual(readProxyHeader(Buffer.concat([bytes, frame('x')])), expected)
    for (let end = 1; end < bytes.length; end++) {
      assert.equal(readProxyHeader(bytes.subarray(0, end)), 'more')
    }
  }
  const local = Buffer.from(`${SIGNATURE}20000000`, 'hex')
  assert.deepEqual(readProxyHeader(local), { sizeBytes: 16 })
  assert.deepEqual(readProxyHeader(Buffer.from('PROXY UNKNOWN\r\n')), { sizeBytes: 15 })
  assert.equal(readProxyHeader(frame('x')), 'none')
})

test('broken headers are found, whatever their length says', () => {
  for (const bytes of [
    'PROXY TCP4 here 5.6.7.8 1 2\r\n',
    'PROXY TCP6 1.2.3.4 5.6.7.8 1 2\r\n',
    `PROXY ${'x'.repeat(200)}`,
    Buffer.from(`${SIGNATURE}2111ffff`, 'hex'),
    Buffer.from(`${SIGNATURE}31110000`, 'hex'),
    Buffer.from(`${SIGNATURE}2111000401020304`, 'hex'),
  ]) {
    assert.equal(readProxyHeader(Buffer.from(bytes)), 'broken', String(bytes))
  }
  for (const wrong of ['proxy.local', '10.0.0.0/33', '10.0.0.0/8/8', '10.0.0.0/']) {
    assert.throws(() => loadBalancers([wrong]), /is neither an address nor a network/)
  }
})

test('a load balancer is believed, in front of TLS and of clear text, and nobody else', async (t) => {
  const opened: string[] = []
  const handlers = {
    onOpen: ({ remoteAddress, remoteHost }: Connection) => {
      opened.push(`${remoteAddress} ${remoteHost.toString('hex')}`)
    },
    onFrame(connection: Connection, buffer: Buffer, start: number, end: number) {
      connection.outbox.write(buffer.subarray(start, end))
    },
  }
  const tls = serverSettings(NO_TLS_FILES, { mode: 'permissive', selfSigned: true })
  const known = { ...tls, loadBalancers: ['127.0.0.0/8'] }
  for (const settings of [known, { ...known, mode: 'disabled' } as const]) {
    const listener = await listening(t, handlers, { tls: settings })
    for (const header of [TEXT, IPV4]) {
      const socket = await dial(t, listener.port)
      for (const byte of header) socket.write(Buffer.from([byte]))
      socket.write(frame('clear'))
      await once(socket, 'data')
      assert.equal(opened.pop(), '1.2.3.4:4444 010203040000115c')
    }
    const direct = await dial(t, listener.port)
    direct.write(frame('health check'))
    await once(direct, 'data')
    assert.match(opened.pop()!, /^127.0.0.1:/)
  }
  const listener = await listening(t, handlers, { tls: known })
  const below = await dial(t, listener.port)
  below.write(TEXT)
  const secure = connect({ socket: below, rejectUnauthorized: false })
  t.after(() => secure.destroy())
  await once(secure, 'secureConnect')
  const received = receiving(secure)
  secure.write(frame('secret'))
  assert.ok(frame('secret').equals(await received.take(frame('secret').length)))
  assert.equal(opened.pop(), '1.2.3.4:4444 010203040000115c')

  const lines: string[] = []
  const log = (_: string, line: string) => lines.push(line)
  const strict = await listening(t, handlers, { tls: { ...tls, loadBalancers: ['10.0.0.1'] }, log })
  const liar = await dial(t, strict.port)
  liar.write(TEXT)
  await once(liar.resume(), 'close')
  assert.match(lines.join(), /closed the connection of 127.0.0.1:\d+: invalid frame length/)
})
