import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { test } from 'node:test'
import { type ByteTaker, readAccepted, readByEvents } from './socket-reader.ts'
import { dial, signal } from './testing.ts'

// The first case fails if Node.js changes its private field `_handle`.
for (const takeover of [true, false]) {
  test(`bytes, a pause and the end arrive ${takeover ? 'by the buffer' : 'by events'}`, async (t) => {
    const place = Buffer.alloc(8)
    const chunks: Buffer[] = []
    const paused = signal()
    let socket: Socket | undefined
    const ended = signal()
    let placedBytes = 0
    const taker: ByteTaker = {
      place: () => place,
      received: (sizeBytes) => {
        placedBytes += sizeBytes
        return taker.feed(Buffer.from(place.subarray(0, sizeBytes)))
      },
      feed: (chunk) => {
        chunks.push(chunk)
        if (chunks.length > 1) return true
        paused.call()
        return false
      },
    }
    const server = createServer({ pauseOnConnect: true }, (accepted) => {
      socket = takeover ? readAccepted(accepted, taker) : accepted
      if (!takeover) readByEvents(socket, taker)
      socket.on('end', () => ended.call())
      t.after(() => socket?.destroy())
    })
    server.listen(0, '127.0.0.1')
    await once(server, 'listening')
    t.after(() => server.close())
    const client = await dial(t, (server.address() as AddressInfo).port)
    client.write('hello')
    await paused.promise
    client.write(', world, and more than one buffer')
    client.end()
    socket!.resume()
    await ended.promise
    assert.equal(Buffer.concat(chunks).toString(), 'hello, world, and more than one buffer')
    assert.equal(placedBytes, takeover ? Buffer.concat(chunks).length : 0)
    const count = await new Promise((resolve) => server.getConnections((_error, n) => resolve(n)))
    assert.equal(count, takeover ? 0 : count)
  })
}
