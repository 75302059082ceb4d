import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { type KindBroker, startBroker } from './kinds/broker.ts'
import { exists, KIND_NAMES, measureCell, PROTOCOLS, settingsFor } from './kinds/cells.ts'

describe('with users and TLS', { concurrency: true }, () => {
  let broker: KindBroker
  before(async () => {
    const settings = settingsFor({ kind: 'lite', protocol: 'grpc' })
    broker = await startBroker({ mode: 'users+tls', settings })
  })
  after(() => broker?.stop())

  const cells = PROTOCOLS.flatMap((protocol) => KIND_NAMES.map((kind) => ({ kind, protocol })))
  for (const cell of cells.filter(exists)) {
    test(`${cell.protocol} ${cell.kind}: each acknowledged message is counted once`, async () => {
      const { visibleShare, failed, messagesPerSecond } = await measureCell(broker, cell, 0.02)
      assert.deepEqual({ visibleShare, failed }, { visibleShare: 1, failed: 0 })
      assert.ok(Number.isFinite(messagesPerSecond))
    })
  }
})
