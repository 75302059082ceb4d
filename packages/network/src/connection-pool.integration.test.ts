import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { test } from 'node:test'
import { ConnectionPool } from './connection-pool.ts'

const NEVER_MS = 2 ** 31 - 1

async function silentServer(context) {
  const server = createServer((socket) => socket.resume().on('error', () => {}))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address()
  const pool = new ConnectionPool({ connectTimeoutMs: NEVER_MS })
  context.after(() => pool.close().then(() => server.close()))
  return { server, pool, port, address: `127.0.0.1:${port}` }
}

test('callers share a connection until it closes, fails a request or is forgotten', async (context) => {
  const { pool, address } = await silentServer(context)
  for (const end of [
    (client) => client.close(),
    () => assert.rejects(pool.request(address, { code: 1 }, 1), { code: 'TIMEOUT' }),
    () => pool.forget(address),
  ]) {
    const [client, same] = await Promise.all([pool.connect(address), pool.connect(address)])
    assert.equal(client, same)
    assert.equal(await pool.find(address), client)
    await end(client)
    assert.equal(await pool.find(address), undefined)
    assert.ok((await pool.connect(address)).connected)
    assert.ok(!client.connected)
  }
})

test('a server that was down is reached when it returns', async (context) => {
  const { server, pool, port, address } = await silentServer(context)
  await once(server.close(), 'close')
  await assert.rejects(pool.connect(address), /ECONNREFUSED/)
  await once(server.listen(port, '127.0.0.1'), 'listening')
  assert.ok((await pool.connect(address)).connected)
})

test('a connection for one use closes after a failure too, and the shared one stays', async (context) => {
  const { pool, address } = await silentServer(context)
  const shared = await pool.connect(address)
  const own = await pool.once(address, (client) => Promise.reject(client)).catch((client) => client)
  assert.deepEqual([own.connected, shared.connected], [false, true])
  assert.equal(await pool.find(address), shared)
})

test('closing ends requests and attempts to connect, and rejects later ones', async (context) => {
  const { pool, address } = await silentServer(context)
  const ask = (client) => client.request({ code: 1 }, NEVER_MS)
  await Promise.all([
    assert.rejects(ask(await pool.connect(address)), /ended: stopping/),
    assert.rejects(pool.once(address, ask), { code: 'CLOSED' }),
    pool.close('stopping'),
    assert.rejects(pool.connect(address), /stopping/),
  ])
})
