import assert from 'node:assert/strict'
import { isUtf8 } from 'node:buffer'
import { test } from 'node:test'
import { MessageWriter } from '@ringledger/grpc'
import { encodeMessage, messageParts, messageSize } from '@ringledger/protocol'
import { proto } from '../../../../grpc/src/rocketmq/schema.ts'
import { DeliveryView } from './delivery-view.ts'
import { writeMessage } from './stored-messages.ts'

const TEXTS = [
  ...['TAGS', 'KEYS', 'UNIQ_KEY', '__SHARDINGKEY', '__LITE_TOPIC', 'TRACE_CONTEXT', '__BORNHOST'],
  ...['DLQ_ORIGIN_TOPIC', 'DLQ_ORIGIN_MESSAGE_ID', 'own'],
]
const view = new DeliveryView()

function delivered(properties) {
  const parts = messageParts({ topic: 'T', body: 'm', properties })
  const bytes = Buffer.alloc(messageSize(parts))
  encodeMessage(bytes, 0, parts)
  const writer = new MessageWriter().begin()
  writeMessage(writer, view.read(bytes, 0), undefined, undefined)
  return writer.finish()
}

test('no string of a delivered message has bytes that are not UTF-8', () => {
  for (const odd of ['\xff\xfe\xfd', '\xed\xa0\x80', 'a\xe6\xb6']) {
    const text = TEXTS.map((name) => `${name}\x01${odd}\x02`).join('')
    const bytes = Buffer.from(odd, 'latin1')
    assert.equal(isUtf8(bytes), false)
    for (const properties of [text, `${odd}\x01value\x02`]) {
      const message = delivered(Buffer.from(properties, 'latin1'))
      assert.equal(message.includes(bytes), false)
      assert.equal(message.includes(bytes.toString()), true)
    }
  }
})

test('other text stays as it is, also beside such bytes', () => {
  const wide = Buffer.from('TAGS\x01消息😀\x02')
  for (const rest of ['', 'own\x01\xff\x02']) {
    const message = delivered(Buffer.concat([wide, Buffer.from(rest, 'latin1')]))
    assert.equal(proto.decode('Message', message).systemProperties.tag, '消息😀')
  }
})
