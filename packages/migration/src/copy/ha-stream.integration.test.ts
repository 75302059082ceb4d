import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import { HaStream } from './ha-stream.ts'

function transfer(position: number, text: string, confirmedPosition: number): Buffer {
  const header = Buffer.alloc(36)
  header.writeInt32BE(2)
  header.writeInt32BE(text.length, 4)
  header.writeBigInt64BE(BigInt(position), 8)
  header.writeBigInt64BE(BigInt(confirmedPosition), 28)
  return Buffer.concat([header, Buffer.from(text)])
}

/** A stream from position 100 of a master in controller mode. */
async function connected(context: TestContext, onBytes: (text: string) => void) {
  const server = createServer().listen(0, '127.0.0.1')
  context.after(() => server.close())
  await once(server, 'listening')
  let nextPosition = 100
  const stream = new HaStream({
    address: { host: '127.0.0.1', port: (server.address() as AddressInfo).port },
    ...{ isControllerMode: true, fromPosition: nextPosition },
    bytesPerSecond: () => Number.POSITIVE_INFINITY,
    onBytes: (position, bytes) => {
      assert.equal(position, nextPosition)
      nextPosition += bytes.length
      onBytes(String(bytes))
    },
  })
  const [master] = (await once(server, 'connection')) as [Socket]
  return { stream, master: master.resume() }
}

describe('HaStream in controller mode', () => {
  it('drops the bytes that a failed master never confirmed', async (context) => {
    let copied = ''
    const { stream, master } = await connected(context, (text) => (copied += text))
    master.write(Buffer.concat([transfer(100, 'abcd', 102), transfer(104, 'efgh', 102)]))
    master.end(transfer(108, '', 106))
    await stream.whenEnded
    assert.equal(copied, 'abcdef')
  })

  it('passes on the end of a fenced master without its confirmation', async (context) => {
    let copied = ''
    const { stream, master } = await connected(context, (text) => {
      copied += text
      if (copied === 'ab') queueMicrotask(() => stream.advanceTo(106))
    })
    master.end(Buffer.concat([transfer(100, 'abcd', 102), transfer(104, 'efgh', 102)]))
    await stream.whenEnded
    assert.equal(copied, 'abcdef')
  })
})
