import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { defaultTopicConfig } from '@ringledger/store/state'
import { TestBroker } from '../../broker-agent-fake.ts'
import { LOCK_EXPIRY_MS, RESTORED_LOCK_EXPIRY_MS } from '../groups/locks.ts'
import { OFFSETS_FLUSH_MS } from '../groups/offsets/offsets.ts'
import { reviveTopicOf } from '../groups/revive-queue.ts'

const LOCK = 41
const UNLOCK = 42

function leader(t): TestBroker {
  const broker = new TestBroker().lead()
  t.after(() => broker.close())
  broker.agent.context.topics.create(defaultTopicConfig('T', 4), () => {})
  broker.run()
  return broker
}

function requestOf(code: number, clientId: string, queueIds: number[], brokerName = 'broker-a') {
  const mqSet = queueIds.map((queueId) => ({ topic: 'T', brokerName, queueId }))
  return { code, body: JSON.stringify({ consumerGroup: 'G', clientId, mqSet }) }
}

function granted(response): number[] {
  assert.equal(response?.code, 0, response?.remark)
  return JSON.parse(response.body.toString()).lockOKMQSet.map(({ queueId }) => queueId)
}

function lock(broker: TestBroker, clientId: string, queueIds: number[]): number[] {
  return granted(broker.request(requestOf(LOCK, clientId, queueIds)))
}

function failover(broker: TestBroker): void {
  const term = broker.store.state.term + 1
  broker.follow(term)
  broker.lead(term)
}

function restart(broker: TestBroker): void {
  broker.restart(false)
  broker.lead(broker.store.state.term + 1)
}

for (const change of [failover, restart]) {
  test(`locks and their releases survive a ${change.name}`, (t) => {
    const broker = leader(t)
    assert.deepEqual(lock(broker, 'a', [0, 1, 2]), [0, 1, 2])
    assert.equal(broker.request(requestOf(UNLOCK, 'a', [2]))?.code, 0)
    change(broker)
    assert.deepEqual(lock(broker, 'b', [0, 1, 2, 3]), [2, 3])
    assert.deepEqual(lock(broker, 'a', [0, 1, 2, 3]), [0, 1])
  })
}

test('a consumer that unregisters frees the locks that it took on that connection', (t) => {
  const broker = leader(t)
  const unregister = { code: 35, ext: { clientID: 'a', consumerGroup: 'G' } }
  lock(broker, 'a', [0, 1])
  lock(broker, 'c', [2])
  broker.connect(2)
  assert.equal(broker.request({ ...unregister, connectionId: 2 })?.code, 0)
  assert.deepEqual(lock(broker, 'b', [0, 1, 2]), [])
  assert.equal(broker.request(unregister)?.code, 0)
  assert.deepEqual(lock(broker, 'b', [0, 2]), [0])
  failover(broker)
  assert.deepEqual(lock(broker, 'b', [1, 2]), [1])
})

test('failovers do not prolong the lock of a consumer that is gone', (t) => {
  const broker = leader(t)
  lock(broker, 'a', [0])
  for (let round = 0; round < 3; round++) {
    broker.advance(11_000)
    failover(broker)
    assert.deepEqual(lock(broker, 'b', [0]), [])
  }
  broker.advance(1)
  assert.deepEqual(lock(broker, 'b', [0]), [0])
})

test('expired locks are not restored after a restart, and nothing more is written', (t) => {
  const broker = leader(t)
  lock(broker, 'a', [0])
  for (let seconds = 0; seconds < 80; seconds++) broker.advance(1_000)
  const { endPosition } = broker.port
  for (let round = 0; round < 20; round++) broker.advance(10_000)
  assert.equal(broker.port.endPosition, endPosition)
  restart(broker)
  assert.deepEqual(lock(broker, 'b', [0]), [0])
})

test('a request waits until the new leader has restored all locks', (t) => {
  const broker = leader(t)
  for (let renewal = 0; renewal < 300; renewal++) lock(broker, 'a', [0])
  const many = Array.from({ length: 250 }, (_, at) => at + 1)
  lock(broker, 'a', many)
  broker.follow(2)
  broker.writeBarrier(2)
  broker.port.role('leader', 2)
  broker.port.commit()
  while (!broker.agent.context.role.serving) broker.agent.duty()
  assert.deepEqual(lock(broker, 'b', [0, ...many, 251]), [251])
})

test('a lock is granted after its commit, and not by a leader that cannot commit', (t) => {
  const broker = leader(t)
  broker.port.autoCommit = false
  const opaque = broker.post(requestOf(LOCK, 'a', [0]))
  broker.run()
  assert.equal(broker.responseFor(opaque), undefined)
  assert.deepEqual(lock(broker, 'b', [0]), [])
  broker.port.commit()
  broker.run()
  assert.deepEqual(granted(broker.responseFor(opaque)), [0])
  broker.port.failWith = () => 'LEADERSHIP_LOST'
  assert.equal(broker.request(requestOf(LOCK, 'a', [0]))?.code, 14)
})

test('an overloaded leader only renews locks; one with a full disk also grants them', (t) => {
  const broker = leader(t)
  lock(broker, 'a', [0])
  broker.port.failWith = () => 'BUSY'
  assert.deepEqual(lock(broker, 'a', [0, 1]), [0])
  assert.deepEqual(lock(broker, 'a', [0, 1]), [0])
  broker.port.failWith = () => 'DISK_FULL'
  assert.deepEqual(lock(broker, 'a', [0, 1]), [0, 1])
})

test('a follower confirms no release, and does not tell a holder that its lock is lost', (t) => {
  const broker = leader(t)
  lock(broker, 'a', [0])
  broker.follow(2)
  for (const code of [LOCK, UNLOCK])
    assert.equal(broker.request(requestOf(code, 'a', [0]))?.code, 14)
})

test('a forwarded lock is granted once the log has the offset of the last holder', (t) => {
  const broker = leader(t)
  assert.equal(broker.request({ code: 200, body: JSON.stringify({ groupName: 'G' }) })?.code, 0)
  const ext = { consumerGroup: 'G', topic: 'T', queueId: '0', commitOffset: '7' }
  broker.request({ code: 15, ext, oneWay: true })
  const forwarded = { ...requestOf(LOCK, 'b', [0]), forwardedFrom: '10.0.0.9' }
  const opaque = broker.post(forwarded)
  broker.run()
  assert.equal(broker.responseFor(opaque), undefined)
  broker.advance(OFFSETS_FLUSH_MS)
  assert.deepEqual(granted(broker.responseFor(opaque)), [0])
  assert.deepEqual(granted(broker.request(forwarded)), [0], 'a renewal does not wait')

  const overtaken = broker.post({ ...forwarded, ...requestOf(LOCK, 'b', [1]) })
  broker.run()
  broker.follow(2)
  assert.equal(broker.responseFor(overtaken)?.code, 14)
  assert.equal(broker.request({ code: 14, ext })?.ext.offset, '7')
})

test('a queue has one lock, under whichever broker name it is requested', (t) => {
  const broker = leader(t)
  lock(broker, 'a', [0])
  assert.deepEqual(granted(broker.request(requestOf(LOCK, 'b', [0], 'alias'))), [])
})

test('an oversized client id is rejected, and foreign records are ignored', (t) => {
  const broker = leader(t)
  assert.match(broker.request(requestOf(LOCK, 'c'.repeat(1_025), [0])).remark, /1024 characters/)
  const topic = reviveTopicOf(broker.agent.context)
  const ext = { a: 'P', b: topic, c: 'TBW102', d: '4', e: '2', f: '0', g: '1', h: '0' }
  const record = '{"group":"G","clientId":"a","isLocked":true,"queues":[null]}'
  for (const body of ['{', 'null', '[]', record]) {
    const send = { code: 310, ext: { ...ext, i: 'TAGS\u0001lock\u0002' }, body }
    assert.equal(broker.request(send)?.code, 0)
  }
  failover(broker)
  assert.deepEqual(lock(broker, 'b', [0]), [0])
})

test('through failovers and restarts a queue has one holder, and becomes free in time', (t) => {
  for (let seed = 1; seed <= 5; seed++) {
    const random = seededRandom(seed)
    const broker = leader(t)
    const holders = new Map<number, { clientId: string; atMs: number }>()
    let restartedAtMs = Number.NEGATIVE_INFINITY
    let ledAtMs = Number.NEGATIVE_INFINITY
    for (let step = 0; step < 300; step++) {
      broker.advance(randomBetween(random, 0, 8_000))
      const nowMs = broker.clock.monotonicMs()
      const clientId = `c${randomBetween(random, 0, 3)}`
      const queueId = randomBetween(random, 0, 3)
      const holder = holders.get(queueId)
      const isOthers = holder !== undefined && holder.clientId !== clientId
      const choice = random()
      const text = `seed ${seed}, step ${step}`
      const expiryMs = holder?.atMs <= ledAtMs ? RESTORED_LOCK_EXPIRY_MS : LOCK_EXPIRY_MS
      if (choice < 0.15) ledAtMs = nowMs
      if (choice < 0.02) {
        restart(broker)
        restartedAtMs = nowMs
      } else if (choice < 0.15) failover(broker)
      else if (choice < 0.3) {
        assert.equal(broker.request(requestOf(UNLOCK, clientId, [queueId]))?.code, 0)
        if (!isOthers) holders.delete(queueId)
      } else if (lock(broker, clientId, [queueId]).length > 0) {
        assert.ok(!isOthers || nowMs - holder.atMs > expiryMs, text)
        holders.set(queueId, { clientId, atMs: nowMs })
      } else {
        const sinceMs = Math.max(isOthers ? holder.atMs : Number.NEGATIVE_INFINITY, restartedAtMs)
        assert.ok(nowMs - sinceMs <= expiryMs + 1_000, text)
      }
    }
  }
})
