import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MemoryBudget, Share } from '@ringledger/network'
import { Pieces, Source } from '@ringledger/store/shared'
import { Doorbell, SpscRing, writeFrame } from 'sharedarraybuffer-ringbuffer'
import { BrokerPort } from './broker-port.ts'
import { allocateClientMemory } from './client-memory.ts'
import { FromBroker, PORT_RING_BYTES, ToBroker } from './core-port-frames.ts'
import { DeliveryFrame, maxDeliveryBytes, writeDelivery } from './delivery.ts'
import { writeItem } from './frame-parts.ts'
import { PoppedWriter } from './pop/popped-frames.ts'

const RESPONSE_BYTES = 64 * 1024

/** Writes the broker thread's frames. `turn` returns the opaques of what one drain has sent. */
function setUp({ isOverwritten = false, budget, onPopped } = {}) {
  const [ring, toBroker] = [0, 1].map(() => new SpscRing(SpscRing.allocate(PORT_RING_BYTES)))
  const brokerBell = new Doorbell(Doorbell.allocate())
  const port = new BrokerPort({ fromBroker: ring, toBroker, brokerBell, budget })
  const writer = { ring, claim: (type, sizeBytes) => ring.claim(sizeBytes, type) }
  const piecesIn = (source) => {
    const pieces = new Pieces()
    pieces.add(source, 0, RESPONSE_BYTES)
    return pieces
  }
  const pull = (opaque, source) => {
    const messages = { count: 1, physicalOffsets: [48], queueOffsets: [0], sizesBytes: [100] }
    const delivery = { connectionId: 1, opaque, topic: 'T', group: 'G', header: {}, messages }
    const pieces = piecesIn(source)
    const at = writer.claim(FromBroker.DELIVERY, maxDeliveryBytes(delivery, pieces))
    ring.commit(writeDelivery(ring.bytes, ring.view, at, delivery, pieces))
  }
  const pop = (opaque, ...sources) => {
    const frame = new PoppedWriter()
    frame.begin(
      { opaque, maxPlainBytes: 1024 * 1024, topic: 'T', group: 'G', brokerName: '', language: '' },
      { queues: sources },
    )
    for (const source of sources) {
      frame.add({ topic: 'T', queueId: 0, offsets: [0], ranges: [48, 100] }, piecesIn(source))
    }
    writeItem(writer, FromBroker.POPPED, 1, RESPONSE_BYTES, frame.bytes, 0, frame.sizeBytes)
  }
  const respond = (text) => writeItem(writer, FromBroker.RESPONSE, 1, 0, Buffer.from(text))
  const close = () => writeFrame(ring, FromBroker.CLOSE, { connectionId: 1 })
  const turn = () => {
    const sent = []
    const clients = {
      onDelivery: ({ view }, start) => {
        sent.push(view.getFloat64(start + DeliveryFrame.OPAQUE_AT, true))
        return isOverwritten ? 0 : RESPONSE_BYTES
      },
      onPopped: (_id, { recipient }, allowedBytes) => {
        sent.push(recipient.opaque)
        return onPopped?.(allowedBytes) ?? (isOverwritten ? 0 : RESPONSE_BYTES)
      },
      onResponse: (_id, bytes, start, end) => sent.push(bytes.toString('latin1', start, end)),
      onCloseRequest: () => sent.push('close'),
      onLongPollsEnded: () => sent.push('ended'),
    }
    ring.publish()
    port.drain({ clients })
    port.flush(false)
    return sent
  }
  const allTurns = () => {
    const turns = [turn()]
    while (port.needsTurn) turns.push(turn())
    return turns
  }
  return { port, ring, toBroker, pull, pop, respond, close, turn, allTurns }
}

test('deliveries of backlogs yield to live ones and to other responses, and keep their order', () => {
  const { pull, pop, respond, turn, allTurns } = setUp()
  pull(1, Source.CACHE)
  pop(2, Source.RECENT, Source.CACHE)
  pull(3, Source.RECENT)
  pop(4, Source.CACHE)
  pull(5, Source.CACHE)
  pull(10, Source.ARENA)
  respond('ack')
  pop(11, Source.CACHE, Source.ARENA)
  assert.deepEqual(turn(), [10, 'ack', 11, 1, 2])
  pull(12, Source.ARENA)
  assert.deepEqual(allTurns(), [[12, 3, 4], [5]])
})

test('a backlog advances while live deliveries fill every turn', () => {
  const { pull, turn } = setUp()
  pull(1, Source.CACHE)
  for (let opaque = 10; opaque < 30; opaque++) pull(opaque, Source.ARENA)
  assert.deepEqual(turn(), [10, 11, 12, 13, 14, 15, 16, 17, 1])
})

test('decompression ends a turn, whether its delivery is sent or goes back', () => {
  for (const responseBytes of [1024 * 1024, 0]) {
    const { pop, turn } = setUp({ onPopped: () => responseBytes })
    for (const opaque of [1, 2]) pop(opaque, Source.ARENA)
    assert.deepEqual([turn(), turn()], [[1], [2]])
  }
})

test("plain bodies may take only what the budget leaves for their client's responses", () => {
  const budget = new MemoryBudget(allocateClientMemory(8 * 1024 * 1024))
  let takenBytes = 0
  const onPopped = (allowedBytes) => {
    takenBytes += allowedBytes
    budget.add(Share.RESPONSES, 1, allowedBytes)
    return allowedBytes
  }
  const { pop, allTurns } = setUp({ budget, onPopped })
  budget.add(Share.RESPONSES, 1, 3 * RESPONSE_BYTES)
  for (const opaque of [1, 2, 3]) pop(opaque, Source.ARENA)
  allTurns()
  assert.ok(takenBytes > 0 && takenBytes < budget.capacityBytes(Share.RESPONSES), `${takenBytes}`)
})

test('a connection is closed only after its deliveries', () => {
  const { port, pull, close, turn, allTurns } = setUp()
  for (const opaque of [1, 2, 3]) pull(opaque, Source.CACHE)
  close()
  assert.deepEqual(turn(), [1, 2])
  assert.equal(port.hasBacklog, true)
  assert.deepEqual(allTurns(), [[3, 'close']])
  assert.equal(port.hasBacklog, false)
})

function typesIn(ring) {
  const types = []
  ring.drain((type) => types.push(type))
  return types
}

test('the end of long polls is reported only after their deliveries', () => {
  const { port, ring, pull, turn, allTurns } = setUp()
  port.endLongPolls(1)
  turn()
  for (const opaque of [1, 2, 3]) pull(opaque, Source.CACHE)
  writeFrame(ring, FromBroker.LONG_POLLS_ENDED, { connectionId: 1 })
  assert.deepEqual(allTurns(), [
    [1, 2],
    [3, 'ended'],
  ])
})

test('the end of long polls is requested again behind a delivery that has gone back', () => {
  const { port, ring, toBroker, pull, turn } = setUp({ isOverwritten: true })
  const confirm = () => writeFrame(ring, FromBroker.LONG_POLLS_ENDED, { connectionId: 1 })
  const { END_LONG_POLLS, RETURNED } = ToBroker
  port.endLongPolls(1)
  turn()
  pull(1, Source.ARENA)
  confirm()
  assert.deepEqual(turn(), [1])
  assert.deepEqual(typesIn(toBroker), [END_LONG_POLLS.type, RETURNED, END_LONG_POLLS.type])
  confirm()
  assert.deepEqual(turn(), ['ended'])
})

test('the end of long polls is requested when a full ring has capacity again', () => {
  const { port, toBroker, turn } = setUp()
  for (let id = 2; port.connected(id, '', Buffer.alloc(60_000)); id++);
  port.endLongPolls(1)
  turn()
  assert.equal(typesIn(toBroker).includes(ToBroker.END_LONG_POLLS.type), false)
  turn()
  assert.deepEqual(typesIn(toBroker), [ToBroker.END_LONG_POLLS.type])
})

test('deliveries for which there is no capacity stay in their ring, and none is lost', () => {
  const { ring, pull, turn, allTurns } = setUp()
  const opaques = Array.from({ length: 10_000 }, (_, opaque) => opaque)
  for (const opaque of opaques) pull(opaque, Source.CACHE)
  const first = turn()
  assert.equal(ring.pending, true)
  assert.deepEqual([first, ...allTurns()].flat(), opaques)
})

test('a delivery that has yielded goes back if its memory was reused', () => {
  const { toBroker, pull, pop, allTurns } = setUp({ isOverwritten: true })
  pull(1, Source.CACHE)
  pop(2, Source.CACHE)
  allTurns()
  assert.deepEqual(typesIn(toBroker), [ToBroker.RETURNED, ToBroker.RETURNED_POPPED])
})
