import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { startCosts } from '../applications/applications.ts'
import { startGenerator } from '../applications/generator.ts'
import { measureFlow } from '../flow/flow.ts'
import { type KindBroker, startBroker } from './broker.ts'
import { CELLS, measureCell, PROTOCOLS, settingsFor } from './cells.ts'

// With all cells at once, their TLS handshakes time out on a slow machine.
describe('with users and TLS', { concurrency: 4 }, () => {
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

  for (const protocol of PROTOCOLS) {
    test(`the ${protocol} generator delivers each message to each consumer group`, async (t) => {
      const shape = { topics: 2, groups: 2, burstMessages: 1 }
      const { measure, stop } = await startCosts(startGenerator, broker, protocol, shape)
      t.after(stop)
      const { messagesPerReceive, failed } = await measure(0.02)
      assert.deepEqual({ messagesPerReceive, failed }, { messagesPerReceive: 1, failed: 0 })
    })
  }

  test('messages whose bodies are numbered are signed, and reach their consumer group', async () => {
    const load = { messagesPerSecond: 500, consumerGroups: 1, warmupSeconds: 0, seconds: 0.1 }
    const { failed, p50Ms } = await measureFlow(broker, load)
    assert.equal(failed, 0)
    assert.ok(Number.isFinite(p50Ms))
  })

  test('consumers that keep up get single messages', async () => {
    for (const protocol of PROTOCOLS) {
      const { messagesPerReceive } = await measureCell(broker, { kind: 'single', protocol }, 0.02)
      assert.ok(messagesPerReceive >= 1 && messagesPerReceive < 1.5, `${messagesPerReceive}`)
    }
  })
})
