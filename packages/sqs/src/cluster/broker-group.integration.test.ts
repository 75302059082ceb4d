import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http2'
import { test } from 'node:test'
import { BrokerGroup } from './broker-group.ts'

const MAX_STREAMS = 4_096

test('no receive waits for a stream behind thousands of long polls', async (t) => {
  const server = createServer({ settings: { maxConcurrentStreams: MAX_STREAMS } })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const addresses = new Map([[0, `127.0.0.1:${server.address().port}`]])
  const group = new BrokerGroup({ name: 'a', addresses }, { log: () => {} })
  t.after(() => {
    group.close()
    server.close()
  })
  let openCount = 0
  const allOpen = new Promise((resolve) => {
    server.on('stream', (stream) => {
      stream.on('error', () => {})
      if (++openCount > MAX_STREAMS) resolve('open')
    })
  })
  const polls = Array.from({ length: MAX_STREAMS + 1 }, () =>
    group.call('ReceiveMessage', {}, undefined, { waitMs: 120_000 }).catch(String),
  )
  assert.equal(await Promise.race([allOpen, ...polls]), 'open')
})
