/** Many open pops: who is limited by them, and what they cost while nothing happens. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FakeClock, seededRandom } from '@ringledger/base'
import { parseJsonBody, RequestCode, ResponseCode } from '@ringledger/protocol'
import { testSettings } from '../../../../settings/settings-fake.ts'
import type { TestBroker } from '../../../broker-agent-fake.ts'
import { reviveTopicOf } from '../../groups/revive-queue.ts'
import * as lite from '../../lite/lite-client-fake.ts'
import {
  ack,
  changeTimeRequest,
  type Popped,
  pop,
  popLeader,
  popRequest,
  send,
} from '../pop-client-fake.ts'
import { OpenPopLimit } from './open-pop-limit.ts'
import { encodeCheckpoint, encodeDone } from './revive-records.ts'

const SMALL = { maxOpenPops: 1_000 }
const SHARE = 500
const ONE = { maxMsgNums: '1', invisibleTime: '3600000' }

function popShare(broker: TestBroker, more: Record<string, string> = {}): Popped[] {
  return Array.from({ length: SHARE }, () => pop(broker, { ...ONE, ...more })).flat()
}

function limitedGroups(broker: TestBroker): string {
  const info = broker.request({ code: RequestCode.GET_BROKER_RUNTIME_INFO })
  return parseJsonBody(info.body).table.popLimitedGroups
}

test('a consumer group that does not acknowledge is told so, and the others continue', (t) => {
  const broker = popLeader(t, SMALL)
  for (let count = 0; count < SHARE + 2; count++) send(broker, `m${count}`)
  const [first] = popShare(broker)
  for (const term of [2, 3]) {
    for (let time = 0; time < 3; time++) {
      const rejected = broker.request(popRequest({ ...ONE, pollTime: '1000' }))
      assert.equal(rejected?.code, ResponseCode.POLLING_FULL)
      assert.match(rejected.remark, /group G has reached .* maxOpenPops=1000 with 500 /)
    }
    assert.equal(broker.logLines.splice(0).filter((line) => /maxOpenPops/.test(line)).length, 1)
    assert.equal(limitedGroups(broker), 'G')
    broker.restart(false)
    broker.lead(term)
  }
  assert.equal(ack(broker, first), 0)
  assert.equal(limitedGroups(broker), '')
  assert.equal(pop(broker, ONE).length, 1)
  assert.equal(pop(broker, { consumerGroup: 'Healthy' }).length, 32)
})

test('changes of the invisible time do not multiply the checkpoints of a full group', (t) => {
  const broker = popLeader(t, SMALL)
  for (let count = 0; count < 2 * SHARE; count++) send(broker, `m${count}`)
  const [first, second] = popShare(broker, { maxMsgNums: '2' })
  assert.equal(broker.request(changeTimeRequest(first, 1_000))?.code, ResponseCode.SYSTEM_BUSY)
  assert.equal(ack(broker, second), 0)
  assert.equal(broker.request(changeTimeRequest(first, 1_000))?.code, 0)
})

test('a full group gets no further ordered queue, but its open ones again', (t) => {
  const broker = popLeader(t, SMALL, SHARE + 1)
  for (let queueId = 0; queueId <= SHARE; queueId++) send(broker, `m${queueId}`, 'A', queueId)
  const inOrder = (queueId: number) => ({ order: 'true', queueId: String(queueId) })
  for (let queueId = 0; queueId < SHARE; queueId++) pop(broker, inOrder(queueId))
  assert.equal(broker.request(popRequest(inOrder(SHARE)))?.code, ResponseCode.POLLING_FULL)
  broker.advance(10_000)
  const [again] = pop(broker, inOrder(0))
  assert.equal(ack(broker, again), 0)
  assert.equal(pop(broker, inOrder(SHARE)).length, 1)
  assert.equal(pop(broker, { ...inOrder(SHARE), consumerGroup: 'Healthy' }).length, 1)
})

test('a full group gets the rest of its lite topics once it acknowledges', (t) => {
  const broker = lite.leader(t, { settings: SMALL })
  const names = Array.from({ length: SHARE + 10 }, (_, number) => `l${number}`)
  lite.subscribe(broker, 'c1', names)
  for (const name of names) lite.send(broker, name, name)
  for (let count = 0; count < SHARE; count++) lite.pop(broker, 'c1', { maxMsgNum: '1' })
  assert.equal(broker.request(lite.popRequest())?.code, ResponseCode.POLLING_FULL)
  broker.advance(3_600_000)
  lite.subscribe(broker, 'c1', names)
  const acknowledged: string[] = []
  for (let got = lite.pop(broker); got.length > 0; got = lite.pop(broker)) {
    for (const message of got) assert.equal(lite.ack(broker, message), 0)
    acknowledged.push(...lite.texts(got))
  }
  assert.deepEqual(acknowledged.sort(), names.sort())
})

test('stuck groups in any order leave capacity for a further one, and memory stays bounded', () => {
  const maxOpenPops = 40_000
  const context = { clock: new FakeClock(), log: () => {}, settings: testSettings({ maxOpenPops }) }
  for (let seed = 1; seed <= 5; seed++) {
    const random = seededRandom(seed)
    const limit = new OpenPopLimit(context)
    const take = (group: string, count: number): void => {
      for (let left = count; left > 0 && !limit.isFull(group); left--) limit.add(group)
    }
    for (let step = 0; step < 300; step++) {
      take(`stuck${Math.floor(random() * 40)}`, random() * maxOpenPops)
    }
    take('healthy', 100)
    assert.equal(limit.countOf('healthy'), 100, `seed ${seed}`)
    for (let number = 0; number < 1_000; number++) take(`more${number}`, maxOpenPops)
    assert.equal(limit.size, 45_000)
  }
})

test('an idle leader with more than 20,000 open pops stops writing', (t) => {
  const openCount = 21_000
  const broker = popLeader(t)
  const { context } = broker.agent
  const topic = reviveTopicOf(context)
  const slot = context.topics.slotOf(topic, 0)
  const times = { popTimeMs: broker.clock.wallMs(), invisibleMs: 3_600_000 }
  for (let offset = 0; offset < openCount; offset++) {
    const messages = { topic: 'T', group: 'G', queueId: 0, offsets: [offset], ...times }
    broker.port.write(slot, encodeCheckpoint(context, { messages, doneMask: 0 }))
  }
  broker.follow(2)
  broker.lead(3)
  for (let second = 0; second < 3; second++) broker.advance(1_000)
  const { endPosition } = broker.port
  for (let second = 0; second < 10; second++) broker.advance(1_000)
  assert.equal(broker.port.endPosition, endPosition)
  assert.equal(broker.store.queues.maxOffset(topic, 0), openCount)

  // Records that are used up make it write each open one again, at most once.
  const usedUpCount = 42_000
  const usedUp = encodeDone(context, [{ id: 9_999_999, mask: 1 }])
  for (let count = 0; count < usedUpCount; count++) broker.port.write(slot, usedUp)
  broker.follow(4)
  broker.lead(5)
  for (let second = 0; second < 3; second++) broker.advance(1_000)
  const again = broker.store.queues.maxOffset(topic, 0) - openCount - usedUpCount
  assert.ok(again > 0 && again <= openCount, `${again} were written again`)
  assert.equal(context.openWork().pop.openPops, openCount)
})
