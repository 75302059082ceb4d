import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readReceipt } from './model/receipt.ts'
import { ack, pop, popLeader, poppedIn, popRequest, send, texts } from './pop-client-fake.ts'

for (const skewMs of [-86_400_000, -300_000, -2_000, 0, 300_000, 30 * 86_400_000]) {
  test(`a consumer whose clock is off by ${skewMs} ms waits, receives and acknowledges`, (t) => {
    const broker = popLeader(t)
    const clientMs = (): number => broker.clock.wallMs() + skewMs
    const times = () => ({ bornTime: String(clientMs()), pollTime: '5000', invisibleTime: '10000' })
    const ext = { consumerGroup: 'G', topic: 'T', queueId: '-1', ...times() }
    const notification = broker.post({ code: 200054, ext })
    broker.run()
    broker.advance(4_000)
    assert.equal(broker.responseFor(notification), undefined)
    broker.advance(2_000)
    assert.equal(broker.responseFor(notification)?.ext.hasMsg, 'false')

    const waiting = broker.post(popRequest(times()))
    broker.run()
    broker.advance(4_000)
    send(broker, 'a')
    const response = broker.responseFor(waiting)
    assert.ok(response)
    const check = (popped: ReturnType<typeof pop>): void => {
      assert.deepEqual(texts(popped), ['a'])
      const { popTimeMs, invisibleMs } = readReceipt(popped[0]?.receipt ?? '')
      assert.ok(popTimeMs + invisibleMs - clientMs() >= 10_000, 'the client would drop it')
    }
    check(poppedIn(response))
    for (let second = 0; second < 13; second++) broker.advance(1_000)
    const again = pop(broker, times())
    check(again)
    assert.equal(ack(broker, again[0]), 0)
    for (let second = 0; second < 13; second++) broker.advance(1_000)
    assert.deepEqual(pop(broker), [])
  })
}
