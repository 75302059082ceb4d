import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock } from '@ringledger/base'
import { RequestCode, ResponseCode } from '@ringledger/protocol'
import { Histogram } from 'sharedarraybuffer-ringbuffer'
import { regrouped, SEND_TIME_BOUNDS_MS } from '../../../metrics/bounds.ts'
import { RequestTimes } from './request-times.ts'
import { SendLatency } from './send-latency.ts'

test('requests are distinguished by code, response code, and whether they have waited', () => {
  const clock = new FakeClock(0)
  const times = new RequestTimes(clock, new Histogram(Histogram.allocate(SEND_TIME_BOUNDS_MS)))
  const ask = (code: number, response: number, waitMs = 0): void => {
    const ticket = {
      connectionId: 1,
      opaque: 1,
      oneWay: false,
      code,
      receivedMs: clock.monotonicMs(),
    }
    times.handling(ticket)
    if (waitMs === 0) times.responded(ticket, response)
    times.handled()
    clock.advance(waitMs)
    if (waitMs > 0) times.responded(ticket, response)
  }
  ask(RequestCode.PULL_MESSAGE, ResponseCode.SUCCESS)
  ask(RequestCode.PULL_MESSAGE, ResponseCode.SUCCESS, 50)
  ask(RequestCode.PULL_MESSAGE, ResponseCode.SUCCESS, 2_500)
  ask(RequestCode.SEND_MESSAGE, ResponseCode.SUCCESS, 7)
  ask(RequestCode.SEND_MESSAGE, ResponseCode.SYSTEM_BUSY)
  for (let code = 990_000; code < 990_100; code++) ask(code, code)
  const found = Array.from(times.kinds(), ({ request, response, isLongPolling, counts }) =>
    [request, response, isLongPolling, ...counts].join(' '),
  )
  assert.deepEqual(found, [
    'pull_message success false 1 0 0 0 0 0 0 0 0 0',
    'pull_message success true 0 0 0 0 0 1 0 0 1 0',
    'send_message system_busy false 1 0 0 0 0 0 0 0 0 0',
    'other other false 100 0 0 0 0 0 0 0 0 0',
  ])
  const sends = regrouped(times.sendLatency.counts(), SEND_TIME_BOUNDS_MS, [1, 10])
  assert.deepEqual(sends, [0, 1, 0], 'messages that were stored')
})

test('the latency of sends is that of the last minute, from both threads', () => {
  const shared = Histogram.allocate([0.1, 0.2])
  const [fast, slow] = [new Histogram(shared), new Histogram(Histogram.allocate(shared.bounds))]
  const latency = new SendLatency([fast, slow])
  fast.add(0.05, 1_000)
  latency.sample()
  fast.add(0.15, 50)
  slow.add(0.15, 50)
  assert.deepEqual(latency.counts(), [1_000, 100, 0])
  assert.deepEqual(latency.recentCounts(), [0, 100, 0])
  for (let sample = 0; sample < 6; sample++) latency.sample()
  assert.deepEqual(latency.recentCounts(), [0, 0, 0])
})
