import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '@ringledger/base'
import { defaultTopicConfig } from '@ringledger/store/state'
import { encodeStored } from '../../common/messages/put-message.ts'
import {
  COMMIT,
  delivered,
  end,
  HALF_TOPIC,
  messagesOf,
  OP_TOPIC,
  ROLLBACK,
  sendHalf,
  transactionLeader,
  UNKNOWN,
} from './transactions-fake.ts'

test('a half message is invisible until it is committed, and then arrives as RocketMQ writes it', (t) => {
  const broker = transactionLeader(t)
  const half = sendHalf(broker, 'one', { DELAY: '3' })
  assert.ok(half)
  assert.deepEqual(delivered(broker), [])
  const [stored] = messagesOf(broker, HALF_TOPIC)
  assert.equal(stored?.sysFlag, 0)
  assert.equal(stored?.physicalOffset, half.physicalOffset)
  const { REAL_TOPIC, REAL_QID, __transactionId__, DELAY } = Object.fromEntries(stored.properties)
  assert.deepEqual([REAL_TOPIC, REAL_QID, __transactionId__, DELAY], ['T', '1', 'one', undefined])

  assert.equal(end(broker, half, COMMIT), 0)
  const [message] = messagesOf(broker, 'T', 1)
  assert.equal(message?.body.toString(), 'one')
  assert.deepEqual(
    [message.sysFlag, message.preparedTransactionOffset, message.flag, message.bornTimestampMs],
    [8, half.physicalOffset, 7, stored.bornTimestampMs],
  )
  const { TRAN_MSG, TAGS, PGROUP, ...others } = Object.fromEntries(message.properties)
  assert.deepEqual([TRAN_MSG, TAGS, PGROUP], ['true', 'A', 'P'])
  assert.ok(!('REAL_TOPIC' in others) && !('REAL_QID' in others))
  const [op] = messagesOf(broker, OP_TOPIC)
  assert.deepEqual([op?.body.toString(), op?.properties.get('TAGS')], ['0', 'd'])
})

test('what is rolled back or not known never arrives, and the first outcome counts', (t) => {
  const broker = transactionLeader(t)
  const [lost, open, kept] = ['lost', 'open', 'kept'].map((body) => sendHalf(broker, body))
  assert.ok(lost && open && kept)
  assert.equal(end(broker, lost, ROLLBACK), 0)
  assert.equal(end(broker, open, UNKNOWN), 0)
  for (const outcome of [COMMIT, COMMIT, ROLLBACK]) assert.equal(end(broker, kept, outcome), 0)
  assert.equal(end(broker, lost, COMMIT), 0)
  assert.deepEqual(delivered(broker), ['kept'])
  assert.equal(messagesOf(broker, OP_TOPIC).length, 2)
  const { stats } = broker.agent.context
  const counted = [stats.total('COMMITTED_NUMS', 'T'), stats.total('ROLLED_BACK_NUMS', 'T')]
  assert.deepEqual(counted, [1, 1])
})

test('a request for a transaction that it does not fit is rejected', (t) => {
  const broker = transactionLeader(t)
  const half = sendHalf(broker, 'one')
  assert.ok(half)
  assert.equal(end(broker, half, COMMIT, { producerGroup: 'Other' }), 1)
  assert.equal(end(broker, { ...half, offset: 5 }, COMMIT), 1)
  assert.equal(end(broker, { ...half, physicalOffset: 17 }, COMMIT), 1)
  assert.equal(end(broker, half, COMMIT, { commitLogOffset: 'x' }), 1)
  assert.deepEqual(delivered(broker), [])
  assert.equal(end(broker, half, COMMIT), 0)
  const [message] = messagesOf(broker, 'T', 1)
  assert.ok(message)
  const ordinary = { ...half, offset: 0, physicalOffset: message.physicalOffset }
  assert.equal(end(broker, ordinary, COMMIT), 1, 'only half messages can be committed')
  assert.deepEqual(delivered(broker), ['one'])
})

test('a commit waits for a half message that is on other disks first', (t) => {
  const broker = transactionLeader(t)
  const { port } = broker
  const position = port.endPosition
  port.autoCommit = false
  sendHalf(broker, 'early')
  port.arena.durable = position
  const half = { offset: 0, physicalOffset: position + 48, key: 'early' }
  assert.equal(end(broker, half, COMMIT), undefined)
  assert.equal(end(broker, { ...half, physicalOffset: port.endPosition + 48 }, COMMIT), 1)
  port.autoCommit = true
  port.commit()
  broker.run()
  assert.deepEqual(delivered(broker), ['early'])
})

test('the commit of a migrated half message without a topic is rejected', (t) => {
  const broker = transactionLeader(t)
  assert.ok(sendHalf(broker, 'first'))
  const { context } = broker.agent
  const init = { topic: HALF_TOPIC, queueId: 0, body: 'x', properties: new Map([['PGROUP', 'P']]) }
  broker.port.write(context.topics.slotOf(HALF_TOPIC, 0), encodeStored(context, init))
  broker.port.commit()
  broker.run()
  const commitLogOffset = String(messagesOf(broker, HALF_TOPIC)[1].physicalOffset)
  const ext = { producerGroup: 'P', tranStateTableOffset: '1', commitLogOffset }
  const response = broker.request({ code: 37, ext: { ...ext, commitOrRollback: String(COMMIT) } })
  assert.deepEqual(
    [response?.code, response?.remark],
    [17, 'topic[] not exist, or was deleted after the transaction began'],
  )
})

test('transactions continue when an administrator deletes the half topic', (t) => {
  const broker = transactionLeader(t)
  const lost = sendHalf(broker, 'lost')
  assert.ok(lost)
  const { changes } = broker.agent.context
  for (const topic of [HALF_TOPIC, OP_TOPIC])
    changes.propose({ kind: 'deleteTopic', topic }, () => {})
  broker.advance(10_000)
  const half = sendHalf(broker, 'one')
  assert.ok(half)
  assert.equal(half.offset, lost.offset)
  assert.equal(end(broker, lost, ROLLBACK), 1)
  assert.equal(end(broker, half, COMMIT), 0)
  assert.deepEqual(delivered(broker), ['one'])
})

test('rejectTransactionMessage rejects half messages', (t) => {
  const broker = transactionLeader(t, { rejectTransactionMessage: true })
  assert.equal(sendHalf(broker, 'one'), undefined)
  assert.equal(messagesOf(broker, HALF_TOPIC).length, 0)
})

test('the immunity time does not depend on the clock of the producer', (t) => {
  const broker = transactionLeader(t)
  const immunity = { CHECK_IMMUNITY_TIME_IN_SECONDS: '10' }
  const early = sendHalf(broker, 'early', immunity, -300_000)
  const late = sendHalf(broker, 'late', immunity, 300_000)
  assert.ok(early && late)
  assert.equal(end(broker, early, COMMIT), 0)
  broker.clock.advance(10_001)
  assert.equal(end(broker, late, COMMIT), 604)
  assert.deepEqual(delivered(broker), ['early'])
})

test('transactions continue when an administrator deletes the half topic', (t) => {
  const broker = transactionLeader(t)
  const lost = sendHalf(broker, 'lost')
  assert.ok(lost)
  const { changes } = broker.agent.context
  for (const topic of [HALF_TOPIC, OP_TOPIC])
    changes.propose({ kind: 'deleteTopic', topic }, () => {})
  broker.advance(10_000)
  const half = sendHalf(broker, 'one')
  assert.ok(half)
  assert.equal(half.offset, lost.offset)
  assert.equal(end(broker, lost, ROLLBACK), 1)
  assert.equal(end(broker, half, COMMIT), 0)
  assert.deepEqual(delivered(broker), ['one'])
})

test('rejectTransactionMessage rejects half messages', (t) => {
  const broker = transactionLeader(t, { rejectTransactionMessage: true })
  assert.equal(sendHalf(broker, 'one'), undefined)
  assert.equal(messagesOf(broker, HALF_TOPIC).length, 0)
})

test('the immunity time does not depend on the clock of the producer', (t) => {
  const broker = transactionLeader(t)
  // The born time of this message is in 1970.
  const half = sendHalf(broker, 'early', { CHECK_IMMUNITY_TIME_IN_SECONDS: '10' })
  broker.advance(1_000)
  end(broker, half, COMMIT)
  assert.deepEqual(delivered(broker), ['early'])
})

test('a commit behind the immunity time of its message waits for the check-back', (t) => {
  const broker = transactionLeader(t)
  const half = sendHalf(broker, 'late', { CHECK_IMMUNITY_TIME_IN_SECONDS: '10' })
  assert.ok(half)
  broker.clock.advance(10_001)
  assert.equal(end(broker, half, COMMIT), 604)
  assert.equal(end(broker, half, COMMIT, { fromTransactionCheck: 'true' }), 0)
  assert.deepEqual(delivered(broker), ['late'])
})

test('a leader that dies behind the committed message does not make the next one write it again', (t) => {
  const broker = transactionLeader(t)
  const half = sendHalf(broker, 'one')
  assert.ok(half)
  broker.port.storedOfBatch = 1
  end(broker, half, COMMIT)
  assert.deepEqual([delivered(broker), messagesOf(broker, OP_TOPIC)], [['one'], []])
  broker.follow(2)
  broker.lead(3)
  assert.equal(end(broker, half, COMMIT), 0)
  assert.deepEqual(delivered(broker), ['one'])
  assert.equal(messagesOf(broker, OP_TOPIC).length, 1)
})

test('a rejected commit to a topic with deduplication can be repeated', (t) => {
  const broker = transactionLeader(t)
  const config = { ...defaultTopicConfig('T', 2), attributes: { 'store.once': 'true' } }
  broker.agent.context.topics.create(config, () => {})
  broker.run()
  const half = sendHalf(broker, 'one')
  broker.port.rejects = true
  assert.equal(end(broker, half!, COMMIT), 2)
  broker.port.rejects = false
  assert.equal(end(broker, half!, COMMIT), 0)
  assert.deepEqual(delivered(broker), ['one'])
})

test('the outcomes in a store of RocketMQ count, and its open transactions continue', (t) => {
  for (const bodies of [['0,2,'], ['2', '0']]) {
    const broker = transactionLeader(t)
    const [first, second, third] = ['a', 'b', 'c'].map((body) => sendHalf(broker, body))
    assert.ok(first && second && third)
    const slot = broker.agent.context.topics.slotOf(OP_TOPIC, 0)
    for (const body of bodies) {
      const init = { topic: OP_TOPIC, body, properties: 'TAGS\u0001d\u0002' }
      broker.port.write(slot, encodeStored(broker, init))
    }
    broker.port.commit()
    broker.follow(2)
    broker.lead(3)
    for (const half of [first, second, third]) assert.equal(end(broker, half, COMMIT), 0)
    assert.deepEqual(delivered(broker), ['b'])
  }
})

test('random failures and failovers: exactly the committed messages arrive, once', (t) => {
  for (let seed = 1; seed <= 6; seed++) {
    const random = seededRandom(seed)
    const broker = transactionLeader(t)
    let term = 1
    const outcomes = new Map<string, number>()
    const halves = []
    for (let step = 0; step < 50; step++) {
      const half = sendHalf(broker, `s${seed}-${step}`)
      if (half !== undefined) {
        halves.push(half)
        outcomes.set(half.key, random() < 0.5 ? COMMIT : ROLLBACK)
      }
      broker.port.failWith = () => (random() < 0.15 ? 'BUSY' : undefined)
      broker.port.autoCommit = random() < 0.6
      for (const known of halves) {
        if (random() < 0.2) end(broker, known, outcomes.get(known.key)!)
      }
      broker.advance(Math.floor(random() * 1_500))
      broker.port.failWith = () => undefined
      if (random() < 0.2) {
        broker.port.abort('LEADERSHIP_LOST')
        if (random() < 0.4) broker.restart(random() < 0.5)
        broker.follow(++term)
        broker.lead(++term)
      }
      broker.port.autoCommit = true
      broker.port.commit()
      broker.run()
    }
    // What was rejected is written again.
    broker.advance(200)
    // Some were stored although their producer got no response.
    const stored = messagesOf(broker, HALF_TOPIC)
    for (const { queueOffset: offset, physicalOffset, body } of stored) {
      const key = body.toString()
      const outcome = outcomes.get(key) ?? ROLLBACK
      assert.equal(end(broker, { offset, physicalOffset, key }, outcome), 0)
    }
    const committed = halves.map(({ key }) => key).filter((key) => outcomes.get(key) === COMMIT)
    assert.ok(committed.length > 5, `seed ${seed}`)
    assert.deepEqual(delivered(broker).sort(), committed.sort(), `seed ${seed}`)
    for (let count = 0; count < 10; count++) broker.advance(500)
    const { state } = broker.store
    assert.equal(state.offset(HALF_TOPIC, 'CID_RMQ_SYS_TRANS', 0), stored.length)
    const opMessages = messagesOf(broker, OP_TOPIC).length
    assert.equal(state.offset(OP_TOPIC, 'CID_RMQ_SYS_TRANS', 0), opMessages)
  }
})

test('on IPv6, queue offset and message id suffice, because Go misreads the physical offset', (t) => {
  const broker = transactionLeader(t, { brokerIP1: 'fd00::11' })
  const misread = ['17', '-6144092014192636707', '1311768467463790320']
  for (const commitLogOffset of misread) {
    const half = sendHalf(broker, commitLogOffset)
    assert.equal(end(broker, half, COMMIT, { commitLogOffset, msgId: 'another' }), 1)
    assert.equal(end(broker, half, COMMIT, { commitLogOffset }), 0)
  }
  assert.deepEqual(delivered(broker), misread)
})
