/** Random histories, after each step of which every report must count the same messages. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode as Code, parseJsonBody } from '@ringledger/protocol'
import * as fc from 'fast-check'
import { exposition } from '../../../metrics/exposition.ts'
import { joinPieces } from '../../../metrics/samples.ts'
import * as lite from '../lite/lite-client-fake.ts'
import * as plain from '../pop/pop-client-fake.ts'
import { commit, must } from '../timeline/timeline-client-fake.ts'

const MODES = {
  'pops and their retries': {
    topic: 'T',
    client: plain,
    start(t) {
      const broker = plain.popLeader(t)
      must(broker, Code.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, '{"groupName":"G"}')
      // Queue 1 has no consumer offset until the first pop.
      commit(broker, 'G', 0)
      return broker
    },
    send: (broker, body, choice) => plain.send(broker, body, 'A', choice % 2),
    pop: (broker) => plain.pop(broker, { maxMsgNums: '2' }),
  },
  'lite topics': {
    topic: 'P',
    client: lite,
    start: (t) => lite.leader(t),
    send: (broker, body, choice) => lite.send(broker, 'abc'[choice], body),
    pop(broker) {
      lite.subscribe(broker, 'c1', ['a', 'b', 'c'])
      return lite.pop(broker, 'c1', { maxMsgNum: '2' })
    },
  },
}

const sumOf = (counts) => counts.reduce((sum, count) => sum + count, 0)

function reports(broker, topic) {
  const ask = (code, ext = {}) =>
    parseJsonBody(must(broker, code, { consumerGroup: 'G', withLag: true, ...ext }).body)
  const lagIn = ({ offsetTable }) =>
    sumOf(Object.values(offsetTable).map((one) => one.lag.messages))
  const cell = ({ columns, rows }, name) =>
    rows.find((row) => row[0] === name)[columns.indexOf('lag')]
  broker.metricPieces.length = 0
  broker.agent.metrics.request(100)
  broker.run()
  const text = [...exposition(joinPieces(broker.metricPieces), {})].join('')
  const series = text.matchAll(/^rocketmq_consumer_lag_messages.*"G".* (\d+)$/gm)
  const { consumeStatsList } = ask(Code.GET_BROKER_CONSUME_STATS)
  return {
    progress: lagIn(ask(Code.GET_CONSUME_STATS)),
    progressOfTopic: lagIn(ask(Code.GET_CONSUME_STATS, { topic })),
    progressOfBroker: sumOf(consumeStatsList.find((one) => one.G).G.map(lagIn)),
    metrics: sumOf(Array.from(series, ([, value]) => Number(value))),
    accounting: sumOf(ask(Code.GET_MESSAGE_ACCOUNTING).topics.map((one) => one.waiting)),
    groupList: cell(ask(Code.GET_CONSUMER_GROUP_SUMMARIES), 'G'),
    readerList: cell(ask(Code.GET_CONSUMER_GROUP_SUMMARIES, { topic }), 'G'),
    topicList: cell(ask(Code.GET_TOPIC_SUMMARIES), topic),
    deletion: ask(Code.GET_EXPIRING_MESSAGES, { fileReservedTime: 0, deletesUnconsumed: true })
      .unconsumed.total,
  }
}

const ACTIONS = ['send', 'send', 'pop', 'ack', 'expire', 'failover']
const histories = fc.array(fc.tuple(fc.constantFrom(...ACTIONS), fc.nat(2)), {
  maxLength: 20,
  size: 'max',
})

for (const [name, mode] of Object.entries(MODES)) {
  test(`all reports count the sent messages that are not acknowledged: ${name}`, async (t) => {
    const run = (history) => {
      const broker = mode.start(t)
      const unconsumed = new Set()
      let inflight = []
      for (const [at, [action, choice]] of history.entries()) {
        if (action === 'send') {
          mode.send(broker, `m${at}`, choice)
          unconsumed.add(`m${at}`)
        } else if (action === 'pop') inflight.push(...mode.pop(broker))
        else if (action === 'ack' && inflight.length > 0) {
          const message = inflight.shift()
          assert.equal(mode.client.ack(broker, message), 0)
          unconsumed.delete(message.text)
        } else if (action === 'expire') {
          broker.advance(15_000)
          inflight = []
        } else if (action === 'failover') {
          broker.follow(2 * at + 2)
          broker.lead(2 * at + 3)
        }
        for (const [report, count] of Object.entries(reports(broker, mode.topic))) {
          assert.equal(count, unconsumed.size, `${report} after step ${at}`)
        }
      }
    }
    await fc.assert(fc.property(histories, run), { numRuns: 20, seed: 1 })
  })
}
