/** What metrics, `doctor` and `topicStatus` learn about a history. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseJsonBody, RequestCode } from '@ringledger/protocol'
import { exposition } from '../../../metrics/exposition.ts'
import { joinPieces } from '../../../metrics/samples.ts'
import { TestBroker } from '../../broker-agent-fake.ts'
import { BUCKET, FakeHistory, OUTAGE, pullRequest, sendNumbers } from '../tier/history-fake.ts'

/** Three messages of `T` are only in the bucket, and two only in the log. */
function archived(t) {
  const broker = new TestBroker(BUCKET).lead()
  t.after(() => broker.close())
  const history = new FakeHistory(broker).keep('T', 1)
  sendNumbers(broker, 0, 3)
  const [{ fromPosition }] = broker.store.state.history.topics.get('T').spans
  history.archive().record({ kind: 'tierSize', sizes: [[fromPosition, 3, 600]] })
  sendNumbers(broker, 3, 5)
  const ask = (code, ext = {}) => parseJsonBody(history.request({ code, ext }).body)
  return { broker, history, ask, runtime: () => ask(RequestCode.GET_BROKER_RUNTIME_INFO).table }
}

function scrape(broker) {
  broker.metricPieces.length = 0
  broker.agent.metrics.request(10_000)
  broker.run()
  const text = [...exposition(joinPieces(broker.metricPieces), {})].join('')
  const samples = text.matchAll(/^ringledger_history_(\S+) (\S+)$/gm)
  return Object.fromEntries(
    samples.map(([, name, value]) => [name.replace('{}', ''), Number(value)]),
  )
}

test('the size of a history is in the statistics, and only in the metrics of the leader', (t) => {
  const { broker, ask, runtime } = archived(t)
  const { offsetTable, history } = ask(RequestCode.GET_TOPIC_STATS_INFO, { topic: 'T' })
  const [{ minOffset, localMinOffset, maxOffset }] = Object.values(offsetTable)
  assert.deepEqual([minOffset, localMinOffset, maxOffset], [0, 3, 5])
  assert.deepEqual(history, {
    sizeBytes: 600,
    messageCount: 3,
    hasGap: false,
    retentionMs: 90 * 86_400_000,
  })
  const { columns, rows } = ask(RequestCode.GET_TOPIC_SUMMARIES)
  assert.equal(rows.find(([name]) => name === 'T')[columns.indexOf('historyBytes')], 600)
  assert.equal(runtime().historyBytes, '600')
  const metrics = scrape(broker)
  assert.deepEqual([metrics['bytes{topic="T"}'], metrics.failing], [600, 0])
  assert.ok(metrics.lag_bytes > 0)
  broker.follow(2)
  const ofEveryReplica = ['failed_reads_total', 'uploaded_bytes_total', 'waiting_readers']
  assert.deepEqual(Object.keys(scrape(broker)).sort(), ofEveryReplica)
})

test('a failed read is counted, and its cause is shown for a while', (t) => {
  const { broker, history, runtime } = archived(t)
  history.request(pullRequest(0), OUTAGE)
  assert.equal(scrape(broker).failed_reads_total, 1)
  assert.equal(runtime().historyReadProblem, 'GET failed')
  broker.advance(120_000)
  assert.equal(runtime().historyReadProblem, '')
})

test('the wait of retention grows until the pack is recorded', (t) => {
  const { broker, history, runtime } = archived(t)
  broker.segments = [broker.store.dispatchedPosition - 1, 2 ** 40].map((endPosition) => {
    return { endPosition, modifiedMs: 0 }
  })
  broker.usedRatios = { log: 0.8, rest: 0.5 }
  for (let round = 0; round < 30; round++) broker.advance(10_000)
  const { historyAwaitedMs, deletionBlockedBy } = runtime()
  assert.equal(deletionBlockedBy, 'history')
  assert.ok(historyAwaitedMs >= 200_000, historyAwaitedMs)
  assert.equal(scrape(broker).retention_wait_seconds, historyAwaitedMs / 1_000)
  history.pack()
  broker.advance(4_000)
  assert.equal(runtime().historyAwaitedMs, '0')
})
