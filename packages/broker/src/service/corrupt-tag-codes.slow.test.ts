/** A bit that flips in the file of a consume queue neither hides a message nor changes its time. */
import assert from 'node:assert/strict'
import { existsSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { mock, test } from 'node:test'
import { CQ_UNIT_BYTES, decodeMessage, SystemTopic } from '@ringledger/protocol'
import { QueueScrub } from '../../../store/src/store/repair/queue-scrub.ts'
import { pop, popLeader, send, texts } from './consuming/pop/pop-client-fake.ts'
import { delivered, leader, send as sendWith } from './producing/timers/timer-world-fake.ts'

/** Two blocks with a checksum, and the beginning of a third. */
const COUNT = 520
const CHECKSUMS = 'consumequeue/T/ringledger-crc-0'
/** Their hashes differ in the lowest bit, so a corrupt code is that of a real tag. */
const tagOf = (offset) => (offset % 100 === 10 ? 'B' : 'C')
const WANTED = ['10', '110', '210', '310', '410', '510']

function flip(broker, queue, queueOffset, byte, mask) {
  const path = broker.pathOf(`consumequeue/${queue}/${'0'.repeat(20)}`)
  const bytes = readFileSync(path)
  bytes[queueOffset * CQ_UNIT_BYTES + byte] ^= mask
  writeFileSync(path, bytes)
}

// The scrub would repair the units before anybody reads them.
mock.method(QueueScrub.prototype, 'tick', () => {})

function restart(broker, whileDown = () => {}) {
  broker.store.close()
  whileDown()
  broker.restart(false)
  broker.lead(2)
}

function filled(t) {
  const broker = popLeader(t)
  for (let at = 0; at < COUNT; at++) send(broker, String(at), tagOf(at))
  return broker
}

function pull(broker, queueOffset) {
  const ext = {
    ...{ consumerGroup: 'G', topic: 'T', queueId: '0', queueOffset, maxMsgNums: '32' },
    ...{ sysFlag: '4', commitOffset: '0', suspendTimeoutMillis: '0', subscription: 'B' },
    subVersion: '0',
  }
  return broker.request({ code: 11, ext })
}

function pullAll(broker) {
  const found = []
  for (let offset = '0', pulls = 0; Number(offset) < COUNT; pulls++) {
    assert.ok(pulls < 20, 'the consumer advances')
    const { body, ext } = pull(broker, offset)
    for (let at = 0; at < body.length; at += body.readInt32BE(at)) {
      found.push(decodeMessage(body, at).body.toString())
    }
    offset = ext.nextBeginOffset
  }
  return found
}

const popAll = (broker, more = { exp: 'B' }) =>
  Array.from({ length: 8 }, () => texts(pop(broker, more))).flat()

const CHECKSUM_FAULTS = {
  intact: () => {},
  missing: (path) => rmSync(path),
  truncated: (path) => truncateSync(path, 6),
  overwritten: (path) => writeFileSync(path, readFileSync(path).fill(0x5a)),
}

for (const [reader, readAll] of Object.entries({ pull: pullAll, pop: popAll })) {
  for (const [state, spoil] of Object.entries(CHECKSUM_FAULTS)) {
    test(`a ${reader} repairs corrupt tag codes; the checksums are ${state}`, (t) => {
      const broker = filled(t)
      restart(broker, () => {
        flip(broker, 'T/0', 10, 19, 1)
        flip(broker, 'T/0', 310, 12, 0x80)
        flip(broker, 'T/0', 510, 17, 4)
        spoil(broker.pathOf(CHECKSUMS))
      })
      broker.makeCold()
      assert.deepEqual(readAll(broker), WANTED)
      assert.equal(broker.store.reads.stats.blocking.get('other'), undefined)
    })
  }
}

test('a filter reads a message that it skips only if its unit has no checksum', (t) => {
  const broker = filled(t)
  const readCount = () => {
    const { readCounts } = broker.store.reader
    const before = readCounts.arena
    assert.deepEqual(pullAll(broker), WANTED)
    return readCounts.arena - before
  }
  assert.equal(readCount(), WANTED.length)
  restart(broker)
  assert.ok(existsSync(broker.pathOf(CHECKSUMS)))
  assert.equal(readCount(), WANTED.length + COUNT - 512)
})

test('a filter waits at a message that neither a checksum nor the log lets it skip', (t) => {
  const broker = popLeader(t)
  for (const tag of ['C', 'B']) send(broker, tag, tag)
  restart(broker)
  const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
  broker.store.queues.find('T', 0).unitAt(0, unit)
  broker.port.arena.bytes[unit.physicalOffset + 4] ^= 0xff
  assert.match(pull(broker, '0').remark, /offset 0 cannot be read/)
  broker.port.arena.bytes[unit.physicalOffset + 4] ^= 0xff
  assert.equal(pull(broker, '0').remark, 'FOUND')
})

for (const [name, positionOf] of Object.entries({
  negative: () => -(2 ** 40),
  'that of the previous message': (previous) => previous,
})) {
  for (const filter of [{ exp: '*' }, { exp: "TAGS = 'B'", expType: 'SQL92' }]) {
    test(`a pop of ${filter.exp} repairs a unit whose position is ${name}`, (t) => {
      const broker = popLeader(t, { enablePropertyFilter: true })
      for (const body of ['a', 'b', 'c']) send(broker, body, 'B')
      const queue = broker.store.queues.find('T', 0)
      const unit = { physicalOffset: 0, sizeBytes: 0, tagsCode: 0 }
      queue.unitAt(0, unit)
      queue.rewriteUnit(1, positionOf(unit.physicalOffset), unit.sizeBytes, unit.tagsCode)
      assert.deepEqual(popAll(broker, filter), ['a', 'b', 'c'])
    })
  }
}

for (const [kind, properties, queue] of [
  ['delayed', { DELAY: 4 }, `${SystemTopic.SCHEDULE}/3`],
  ['timer', { TIMER_DELAY_SEC: 30 }, `${SystemTopic.TIMER}/0`],
]) {
  for (const [change, byte, mask] of [
    ['earlier', 14, 0x01],
    ['later', 13, 0x01],
  ]) {
    test(`a ${kind} message is on time although its unit says ${change}`, (t) => {
      const broker = leader(t)
      sendWith(broker, 'a', properties)
      broker.advance(20_000)
      restart(broker, () => flip(broker, queue, 0, byte, mask))
      broker.advance(9_000)
      assert.deepEqual(delivered(broker), [])
      broker.advance(1_000)
      assert.deepEqual(delivered(broker), ['a'])
    })
  }
}
