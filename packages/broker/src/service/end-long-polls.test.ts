import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import * as lite from './consuming/lite/lite-client-fake.ts'
import { popLeader, poppedIn, popRequest, send, texts } from './consuming/pop/pop-client-fake.ts'

const PULL = {
  code: RequestCode.PULL_MESSAGE,
  ext: {
    ...{ consumerGroup: 'Pulling', topic: 'T', queueId: '0', queueOffset: '0', maxMsgNums: '32' },
    ...{ sysFlag: '6', commitOffset: '0', suspendTimeoutMillis: '20000' },
    ...{ subscription: '*', subVersion: '0' },
  },
}

test('before a reset, only the long polls of that connection get an error', (t) => {
  const broker = popLeader(t)
  const polls = [PULL, popRequest({ pollTime: '20000' })]
  const [ended, kept] = [7, 8].map((connectionId) => {
    broker.connect(connectionId)
    return polls.map((poll) => broker.post({ ...poll, connectionId }))
  })
  broker.run()
  broker.port.deliver((events) => events.onEndLongPolls(7))
  broker.run()
  assert.deepEqual(
    [...ended, ...kept].map((opaque) => broker.responseFor(opaque)?.code),
    [ResponseCode.SYSTEM_BUSY, ResponseCode.SYSTEM_BUSY, undefined, undefined],
  )
  assert.deepEqual(broker.port.drained, [7])
  send(broker, 'one')
  assert.equal(broker.responseFor(kept[0])?.code, ResponseCode.SUCCESS)
  assert.deepEqual(texts(poppedIn(broker.responseFor(kept[1]))), ['one'])
  assert.deepEqual(
    ended.map((opaque) => broker.responseFor(opaque)),
    [undefined, undefined],
  )
})

test('the end of long polls is reported only after the one that waits for the disk', (t) => {
  const broker = popLeader(t)
  send(broker, 'one')
  broker.makeCold()
  broker.disk.isPaused = true
  broker.connect(7)
  const opaque = broker.post({ ...PULL, connectionId: 7 })
  broker.port.deliver((events) => events.onEndLongPolls(7))
  broker.run()
  assert.deepEqual([broker.responseFor(opaque), broker.port.drained], [undefined, []])
  broker.disk.isPaused = false
  broker.run()
  assert.deepEqual([broker.responseFor(opaque)?.code, broker.port.drained], [0, [7]])
})

test('a suspended lite pop gets the error too, and takes no message afterwards', (t) => {
  const broker = lite.leader(t)
  lite.subscribe(broker, 'c1', ['chat'])
  broker.connect(7)
  const opaque = broker.post({ ...lite.popRequest('c1', { pollTime: '20000' }), connectionId: 7 })
  broker.run()
  assert.equal(broker.responseFor(opaque), undefined)
  broker.port.deliver((events) => events.onEndLongPolls(7))
  broker.run()
  assert.equal(broker.responseFor(opaque)?.code, ResponseCode.SYSTEM_BUSY)
  lite.send(broker, 'chat', 'one')
  assert.deepEqual(lite.texts(lite.pop(broker, 'c1')), ['one'])
})
