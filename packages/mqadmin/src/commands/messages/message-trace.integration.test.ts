import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeHost, encodeMessage, messageParts, messageSize } from '@ringledger/protocol'
import { FakeCluster } from '../../cluster-fake.ts'

const TOPIC = 'RMQ_SYS_TRACE_TOPIC'
const ID = 'FD000000000000000000000000000002058C4E0E2F2A723FDBE00000'
const SENT_MS = 1_795_407_987_684

function message(...reports: readonly (readonly (string | number | boolean)[])[]): Buffer {
  const body = reports.map((fields) => `${fields.join('\u0001')}\u0002`).join('')
  const bornHost = encodeHost('192.0.2.2', 4_000)
  const parts = messageParts({ topic: TOPIC, body: Buffer.from(body), bornHost })
  const bytes = Buffer.alloc(messageSize(parts))
  encodeMessage(bytes, 0, parts)
  return bytes
}

/** The reports that Java's producer and consumer send. */
const PUB = ['Pub', SENT_MS, 'R', 'writers', 'T', ID, 'A', 'K', 'h:1', 4, 18, 0, 'OFFSETID', true]
const BEFORE = ['SubBefore', SENT_MS + 20, 'R', 'readers', 'request', ID, 0, 'K']
const AFTER = ['SubAfter', 'request', ID, 5, false, 'K', 0, SENT_MS + 25, 'readers']

test('queryMsgTraceById lists who sent and who consumed a message, in order', async (t) => {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const others = [PUB.with(5, 'ANOTHER'), ['Unknown', ID], ['Pub']]
  const body = Buffer.concat([message(AFTER, BEFORE), message(...others, PUB)])
  const broker = await cluster.addBroker('broker-a', 0, [TOPIC], [[12, () => ({ code: 0, body })]])
  const { code, out } = await cluster.run('queryMsgTraceById', '-i', ID)
  assert.equal(code, 0)
  const rows = out.split('\n').slice(-4, -1)
  assert.match(rows[0] ?? '', /^Pub +writers +192\.0\.2\.2:4000 +\d{4}-.* +18 ms +success$/)
  assert.match(rows[1] ?? '', /^SubBefore +readers /)
  assert.match(rows[2] ?? '', /^SubAfter +readers .* 5 ms +failed$/)
  const [asked] = broker.asked(12)
  assert.deepEqual([asked?.topic, asked?.key, asked?._UNIQUE_KEY_QUERY], [TOPIC, ID, 'false'])
})

test('queryMsgTraceById reads reports of old clients, and says when there are none', async (t) => {
  const cluster = await FakeCluster.start()
  t.after(() => cluster.close())
  const body = message(PUB.toSpliced(12, 1), AFTER.slice(0, 6))
  await cluster.addBroker('broker-a', 0, ['Traces'], [[12, () => ({ code: 0, body })]])
  const traces = await cluster.json('queryMsgTraceById', '-i', ID, '-t', 'Traces')
  const clientHost = '192.0.2.2:4000'
  assert.deepEqual(traces, [
    { type: 'SubAfter', clientHost, costMs: 5, success: false },
    {
      type: 'Pub',
      group: 'writers',
      clientHost,
      timestamp: SENT_MS,
      costMs: 18,
      success: true,
    },
  ])
  const { out } = await cluster.run('queryMsgTraceById', '-i', 'NONE', '-t', 'Traces')
  assert.equal(out, 'no trace found for the message NONE\n')
})
