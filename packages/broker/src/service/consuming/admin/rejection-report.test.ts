import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { BrokerStatus, REGULAR_FIELDS, RequestCode } from '@ringledger/protocol'
import { grpcLeader, oneMessage, postCall, receiving } from '../../grpc/grpc-client-fake.ts'

const SETTINGS = { autoCreateSubscriptionGroup: false, maxMessageSize: 1_024 }
const QUEUE = { consumerGroup: 'G', topic: 'T', queueId: '0', maxMsgNums: '8' }
const PULL = {
  ...QUEUE,
  queueOffset: '0',
  sysFlag: '4',
  commitOffset: '0',
  suspendTimeoutMillis: '0',
  subVersion: '0',
  subscription: '*',
}
const POP = { ...QUEUE, invisibleTime: '15000', pollTime: '0', initMode: '1' }
const SEND = { a: 'P', b: 'T', c: 'TBW102', d: '2', e: '0', f: '0', g: '1', h: '0' }
const LARGE = 'x'.repeat(2_000)

/** With `SETTINGS`, the broker rejects each of them. */
const REQUESTS = {
  pull: (broker, more?) =>
    broker.post({ code: RequestCode.PULL_MESSAGE, ext: { ...PULL, ...more } }),
  pop: (broker, more?) => broker.post({ code: RequestCode.POP_MESSAGE, ext: { ...POP, ...more } }),
  'gRPC receive': (broker) =>
    postCall(broker, 'ReceiveMessage', receiving({ isRenewed: true }), {
      language: 'GO',
      timeoutMs: '500',
    }),
  send: (broker) =>
    broker.post({ code: RequestCode.SEND_MESSAGE_V2, ext: SEND, body: Buffer.from(LARGE) }),
  'gRPC send': (broker) => postCall(broker, 'SendMessage', oneMessage(LARGE, { id: 'm' })),
}

function statusOf(broker, ext = {}): BrokerStatus {
  return BrokerStatus.decode(
    broker.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO, ext }).body,
  )
}

/** Makes the request every 3 s, and returns the report. */
function repeat(broker, times: number, request: (broker) => void) {
  for (let at = 0; at < times; at++) {
    request(broker)
    broker.run()
    broker.advance(3_000)
  }
  return statusOf(broker).require('rejectedClients')
}

test('a broker reports every regular field in its declared format', (t) => {
  const status = statusOf(grpcLeader(t), { withKeyedTopics: 'true', withLastDue: 'true' })
  assert.deepEqual(
    Object.keys(REGULAR_FIELDS).filter((name) => !status.has(name)),
    [],
  )
  assert.deepEqual(status.malformedFields, [])
})

for (const [name, request] of Object.entries(REQUESTS)) {
  test(`a rejected ${name} is reported once it lasts, and until it ends`, (t) => {
    const broker = grpcLeader(t, SETTINGS)
    assert.deepEqual(repeat(broker, 5, request), [])
    const [{ remark, ...rejected }, ...others] = repeat(broker, 1, request)
    const who = name.endsWith('send')
      ? { role: 'producer', cause: 'other' }
      : { role: 'consumer', group: 'G', cause: 'unknown_group' }
    assert.deepEqual([rejected, ...others], [{ ...who, topic: 'T', count: 6, durationMs: 15_000 }])
    assert.match(remark, /does not exist|1024/)
    assert.deepEqual(
      repeat(broker, 3, () => {}),
      [],
    )
  })

  test(`a ${name} that succeeds or finds no message is never reported`, (t) => {
    assert.deepEqual(repeat(grpcLeader(t), 25, request), [])
  })
}

test('an outdated route is reported only after 60 s without a failover', (t) => {
  const broker = grpcLeader(t)
  const pull = () => REQUESTS.pull(broker, { topic: 'Gone' })
  assert.deepEqual(repeat(broker, 20, pull), [])
  broker.lead(2)
  assert.deepEqual(repeat(broker, 20, pull), [])
  assert.equal(repeat(broker, 1, pull)[0].cause, 'unknown_topic')
})

test('of more rejected consumer groups than the table holds, the first are reported', (t) => {
  const broker = grpcLeader(t, SETTINGS)
  const pulls = (prefix: string) => () => {
    for (let at = 0; at < 120; at++) REQUESTS.pull(broker, { consumerGroup: `${prefix}${at}` })
  }
  assert.equal(repeat(broker, 6, pulls('A')).length, 100)
  broker.advance(35_000)
  assert.equal(repeat(broker, 6, pulls('B'))[0].group, 'B0')
})

test('an invalid name is not kept, and a long remark is truncated', (t) => {
  const broker = grpcLeader(t, SETTINGS)
  const [{ group, remark }] = repeat(broker, 6, () =>
    REQUESTS.pull(broker, { consumerGroup: LARGE }),
  )
  assert.deepEqual([group, remark.length], [undefined, 240])
})

test('random rejections are reported as the manual says', (t) => {
  const random = seededRandom(1)
  const broker = grpcLeader(t, SETTINGS)
  const series = new Map<string, number[]>()
  const seen = new Set<boolean>()
  for (let step = 0, second = 0; step < 400; step++) {
    const group = `G${Math.floor(random() ** 2 * 4)}`
    REQUESTS[random() < 0.5 ? 'pull' : 'pop'](broker, { consumerGroup: group })
    broker.run()
    const earlier = series.get(group) ?? []
    series.set(group, second - earlier.at(-1) <= 35 ? [...earlier, second] : [second])
    const pauseSeconds = Math.floor(random() ** 4 * 25)
    broker.advance(pauseSeconds * 1_000)
    second += pauseSeconds
    const reported = statusOf(broker).require('rejectedClients')
    for (const [name, seconds] of series) {
      const report = reported.find((one) => one.group === name)
      const lasts = new Set(seconds).size >= 5 && seconds.at(-1) - seconds[0] >= 15
      const quietSeconds = second - seconds.at(-1)
      if (!lasts || quietSeconds > 35) assert.equal(report, undefined)
      else if (quietSeconds <= 5) assert.equal(report?.count, seconds.length)
      seen.add(report === undefined)
    }
  }
  assert.equal(seen.size, 2)
})
