import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { decodeMessage, msgTotalSize, PropertyName } from '@ringledger/protocol'
import { popLeader, send } from '../pop/pop-client-fake.ts'

test('the newest messages with a tag are found in all queues, also by time', (t) => {
  const broker = popLeader(t)
  const query = (key: string, more = {}) => {
    const times = { beginTimestamp: '0', endTimestamp: '9223372036854775807' }
    const ext = { topic: 'T', key, maxNum: '3', indexType: 'T', ...times, ...more }
    const response = broker.request({ code: 12, ext })
    const bodies: string[] = []
    for (let at = 0; response?.code === 0 && at < response.body.length;) {
      const message = decodeMessage(response.body, at)
      at += message.totalSize
      bodies.push(message.properties.get(PropertyName.UNIQ_KEY) ?? '')
    }
    return bodies
  }
  for (const at of [0, 1, 2, 3, 4, 5]) {
    send(broker, `${at}`, at === 3 ? 'other' : 'A', at % 2)
    broker.advance(1_000)
  }
  assert.deepEqual(query('A'), ['5', '4', '2'])
  assert.deepEqual(query('other'), ['3'])
  // "Aa" and "BB" have the same hash.
  send(broker, 'x', 'Aa')
  assert.deepEqual([query('Aa'), query('BB'), query('none')], [['x'], [], []])
  const endTimestamp = String(broker.clock.wallMs() - 4_500)
  assert.deepEqual(query('A', { endTimestamp }), ['1', '0'])
})

test('pages by key or tag have each match once, also beyond the units of one request', (t) => {
  const broker = popLeader(t)
  // Each queue gets 13 units of a request.
  const ext = { topic: 'T', readQueueNums: '16000', writeQueueNums: '16000', perm: '6' }
  assert.equal(broker.request({ code: 17, ext })?.code, 0)
  const random = seededRandom(147)
  const wanted: string[] = []
  for (let at = 0; at < 150; at++) {
    const word = random() < (at < 100 ? 0.3 : 0) ? 'rare' : 'usual'
    const i = `UNIQ_KEY\u0001${at}\u0002KEYS\u0001${word}\u0002TAGS\u0001${word}\u0002`
    const fields = {
      a: 'P',
      b: 'T',
      c: 'T',
      d: '1',
      e: random() < 0.8 ? '0' : '1',
      f: '0',
      g: '1',
      h: '0',
      i,
    }
    broker.request({ code: 310, ext: fields, body: 'x' })
    if (word === 'rare') wanted.unshift(`${at}`)
  }
  for (const indexType of ['K', 'T']) {
    const found: string[] = []
    for (let belowOffset = '9999999999'; belowOffset !== '0';) {
      const query = { topic: 'T', key: 'rare', maxNum: '3', indexType, belowOffset }
      const times = { beginTimestamp: '0', endTimestamp: '9223372036854775807' }
      const response = broker.request({ code: 12, ext: { ...query, ...times } })
      for (let at = 0; at < response.body.length; at += msgTotalSize(response.body, at)) {
        found.push(decodeMessage(response.body, at).properties.get(PropertyName.UNIQ_KEY))
      }
      belowOffset = response.ext.nextBelowOffset
    }
    assert.deepEqual(found, wanted, indexType)
  }
})
