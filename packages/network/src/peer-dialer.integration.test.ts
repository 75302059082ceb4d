import assert from 'node:assert/strict'
import dns from 'node:dns'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { test } from 'node:test'
import { PeerDialer } from './peer-dialer.ts'
import type { PeerLink } from './peer-link.ts'

const OPTIONS = {
  minBackoffMs: 1,
  maxBackoffMs: 1,
  refusedBackoffMs: 1,
  connectTimeoutMs: 10_000,
  random: () => 0.5,
  isNeeded: () => true,
}

test('a name is looked up for every attempt, so that a peer that moves is found', async (t) => {
  const names: string[] = []
  const failed = Promise.withResolvers<void>()
  type Response = (error: Error | null, addresses?: { address: string; family: number }[]) => void
  t.mock.method(dns, 'lookup', (name: string, _options: object, response: Response) => {
    names.push(name)
    if (names.length === 1) response(new Error('not known yet'))
    else response(null, [{ address: '127.0.0.1', family: 4 }])
  })
  const server = createServer().listen(0)
  await once(server, 'listening')
  t.after(() => server.close())
  const { port } = server.address() as AddressInfo
  const connected = Promise.withResolvers<void>()
  const newLink = (): PeerLink => {
    const attach = (socket: Socket) => {
      socket.on('error', () => failed.resolve())
      t.after(() => socket.destroy())
    }
    const place = () => Buffer.alloc(1)
    return { attach, place, received: () => true, close: () => {} } as unknown as PeerLink
  }
  const peer = { id: 'n0', host: 'n0.example', port }
  const dialer = new PeerDialer(peer, OPTIONS, newLink, () => connected.resolve())
  t.after(() => dialer.stop())
  dialer.dial()
  await failed.promise
  dialer.retry(false)
  await connected.promise
  assert.deepEqual(names, ['n0.example', 'n0.example'])
})
