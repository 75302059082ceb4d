import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@ringledger/protocol'
import { PROGRESS_REPORTED } from '../../../shared/core-port-api.ts'
import { TestBroker } from '../../broker-agent-fake.ts'
import { leader, send } from '../../producing/timers/timer-world-fake.ts'

/** What rocketmq-exporter reads as numbers; it shows nothing when one of them is missing. */
const NUMBERS = `
  msgPutTotalTodayNow msgGetTotalTodayNow msgPutTotalTodayMorning msgGetTotalTodayMorning
  msgPutTotalYesterdayMorning msgGetTotalYesterdayMorning sendThreadPoolQueueHeadWaitTimeMills
  queryThreadPoolQueueHeadWaitTimeMills pullThreadPoolQueueHeadWaitTimeMills
  queryThreadPoolQueueSize pullThreadPoolQueueSize sendThreadPoolQueueSize
  sendThreadPoolQueueCapacity pullThreadPoolQueueCapacity queryThreadPoolQueueCapacity
  commitLogMinOffset commitLogMaxOffset bootTimestamp brokerVersion dispatchMaxBuffer
  consumeQueueDiskRatio commitLogDiskRatio pageCacheLockTimeMills getMessageEntireTimeMax
  putMessageEntireTimeMax putMessageTimesTotal startAcceptSendRequestTimeStamp
  earliestMessageTimeStamp remainTransientStoreBufferNumbs putMessageAverageSize
  putMessageSizeTotal dispatchBehindBytes putLatency99 putLatency999`

test('the runtime information is what rocketmq-exporter can read', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  const response = broker.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO })
  const { table } = JSON.parse(String(response?.body)) as { table: Record<string, string> }
  const missing = NUMBERS.trim()
    .split(/\s+/)
    .filter((key) => !/^-?\d+(\.\d+)?$/.test(table[key] ?? ''))
  assert.deepEqual(missing, [])
  for (const key of ['putTps', 'getMissTps', 'getTransferedTps', 'getTotalTps', 'getFoundTps']) {
    assert.equal(table[key]?.split(' ').map(Number).filter(Number.isFinite).length, 3, key)
  }
  assert.match(table.remainHowManyDataToFlush ?? '', /^[\d.]+ [BKMGTP]/)
  assert.match(table.commitLogDirCapacity ?? '', /^Total : [\d.]+ \w+, Free : [\d.]+ \w+\.$/)
  for (const part of (table.putMessageDistributeTime ?? '').trim().split(' ')) {
    assert.match(part, /^\[.+\]:\d+$/)
  }
  assert.ok(table.runtime)
  assert.ok(table.brokerVersionDesc)
})

test('the longest time of a read is that of the last minute', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  const longest = (): string => {
    const response = broker.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO })
    return JSON.parse(String(response?.body)).table.getMessageEntireTimeMax
  }
  const ext = { a: 'P', b: 'T', c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0', i: '' }
  assert.equal(broker.request({ code: 310, ext, body: 'x' })?.code, 0)
  assert.equal(longest(), '0')
  const { queues } = broker.store
  const find = queues.find.bind(queues)
  t.mock.method(queues, 'find', (topic: string, queueId: number) => {
    broker.clock.advance(7)
    return find(topic, queueId)
  })
  const pull = { consumerGroup: 'G', topic: 'T', queueId: '0', queueOffset: '0', maxMsgNums: '1' }
  const rest = { sysFlag: '4', commitOffset: '0', suspendTimeoutMillis: '0', subVersion: '0' }
  const found = broker.request({ code: 11, ext: { ...pull, ...rest, subscription: '*' } })
  assert.equal(found?.code, 0)
  assert.equal(longest(), '7')
  for (let tick = 0; tick < 8; tick++) broker.advance(10_000)
  assert.equal(longest(), '0')
})

test('a drain learns when the last delayed message is due', (t) => {
  const broker = leader(t)
  const lastDueMs = (): number => {
    const ext = { withLastDue: 'true' }
    const response = broker.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO, ext })
    return Number(JSON.parse(String(response?.body)).table.lastDueMs)
  }
  assert.equal(lastDueMs(), 0)
  const nowMs = broker.clock.wallMs()
  for (const hours of [1, 3, 2]) {
    send(broker, `in ${hours} h`, { TIMER_DELIVER_MS: nowMs + hours * 3_600_000 })
  }
  assert.equal(lastDueMs(), nowMs + 3 * 3_600_000)
  broker.advance(3 * 3_600_000)
  send(broker, 'with a level', { DELAY: 3 })
  assert.equal(lastDueMs(), broker.clock.wallMs() + 10_000)
})

test('it names the topics of orderly consumers on request', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  const must = (code: number, ext: Record<string, string>, body?: object) => {
    const response = broker.request({ code, ext, body: JSON.stringify(body ?? {}) })
    assert.equal(response?.code, 0, response?.remark)
    return response
  }
  for (const [topic, consumeMessageOrderly] of [
    ['Fifo', true],
    ['Locked', false],
    ['Plain', false],
  ]) {
    must(17, { topic, readQueueNums: '1', writeQueueNums: '1', perm: '6' })
    must(200, {}, { groupName: `Of${topic}`, consumeMessageOrderly })
    const ext = { consumerGroup: `Of${topic}`, topic, queueId: '0', commitOffset: '0' }
    broker.request({ code: 15, ext, oneWay: true })
  }
  const mqSet = [{ topic: 'Locked', brokerName: 'broker-a', queueId: 0 }]
  must(41, {}, { consumerGroup: 'OfLocked', clientId: 'c', mqSet })
  broker.advance(6_000)
  const { table } = JSON.parse(String(must(28, { withKeyedTopics: 'true' })?.body))
  assert.equal(table.orderlyTopics, 'Fifo,Locked')
})

test('every replica reports its degraded peers', (t) => {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  const reported = (leads, members) => {
    broker.port.deliver((events) => events.onMembers(PROGRESS_REPORTED, '', { leads, members }))
    const response = broker.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO })
    return JSON.parse(String(response?.body)).table.raftDegraded
  }
  assert.equal(reported(true, [{ id: 'n1', degraded: 'slow_disk' }]), '{"n1":"slow_disk"}')
  broker.follow(2)
  assert.equal(reported(false, [{ id: 'n2', degraded: 'disk_full' }]), '{"n2":"disk_full"}')
  assert.equal(reported(false, [{ id: 'n2' }]), undefined)
})
