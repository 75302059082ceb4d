import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type TestContext, test } from 'node:test'
import { encodeCommand } from '@ringledger/protocol'

/** A process with an open port, which the test kills. Writes the port to its standard output. */
const SERVER = `
  import { RemotingListener } from '${new URL('listener.ts', import.meta.url)}'
  const onFrame = (connection) => {
    connection.outbox.write(Buffer.alloc(100_000))
    if (process.argv[1] === 'ends') connection.closeAfterFlush('the test wants it')
    else connection.outbox.flush()
  }
  const listener = new RemotingListener({ onFrame }, { host: '127.0.0.1', port: 0 })
  await listener.listen()
  console.log(listener.port)
`
const hasFunction = process.platform === 'linux'

async function connectTo(t: TestContext, mode: string) {
  const server = spawn(process.execPath, ['--input-type=module', '-e', SERVER, mode], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  t.after(() => server.kill('SIGKILL'))
  const [port] = await once(server.stdout, 'data')
  const client = connect(Number(port), '127.0.0.1')
  client.write(encodeCommand({ code: 1, opaque: 1 }))
  return { server, client }
}

/** Resolves with how many bytes came, and the error with which the connection ended, if any. */
async function ending(client: Socket): Promise<[receivedBytes: number, error: string | undefined]> {
  let receivedBytes = 0
  let code: string | undefined
  client.on('data', (bytes) => (receivedBytes += bytes.length))
  client.on('error', (error: NodeJS.ErrnoException) => (code = error.code))
  await once(client, 'close').catch(() => once(client, 'close'))
  return [receivedBytes, code]
}

test('the clients of a process that is killed see a reset', { skip: !hasFunction }, async (t) => {
  const { server, client } = await connectTo(t, 'stays')
  await once(client, 'data')
  const ended = ending(client)
  server.kill('SIGKILL')
  assert.equal((await ended)[1], 'ECONNRESET')
})

test('what a process closes itself ends in order, behind the last byte', async (t) => {
  const { client } = await connectTo(t, 'ends')
  assert.deepEqual(await ending(client), [100_000, undefined])
})
