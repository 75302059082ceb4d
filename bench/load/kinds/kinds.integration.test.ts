import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { type KindBroker, startBroker } from './broker.ts'
import { CELLS, measureCell, PROTOCOLS, settingsFor } from './cells.ts'

describe('with users and TLS', { concurrency: true }, () => {
  let broker: KindBroker
  before(async () => {
    const settings = settingsFor({ kind: 'lite', protocol: 'grpc' })
    broker = await startBroker({ mode: 'users+tls', settings })
  })
  after(() => broker?.stop())

  for (const cell of CELLS.filter(({ kind }) => kind !== 'single')) {
    test(`${cell.protocol} ${cell.kind}: each acknowledged message is counted once`, async () => {
      const { visibleShare, failed, messagesPerSecond } = await measureCell(broker, cell, 0.02)
      assert.deepEqual({ visibleShare, failed }, { visibleShare: 1, failed: 0 })
      assert.ok(Number.isFinite(messagesPerSecond))
    })
  }

  test('consumers that keep up get single messages', async () => {
    for (const protocol of PROTOCOLS) {
      const { messagesPerReceive } = await measureCell(broker, { kind: 'single', protocol }, 0.02)
      assert.ok(messagesPerReceive >= 1 && messagesPerReceive < 1.5, `${messagesPerReceive}`)
    }
  })
})
