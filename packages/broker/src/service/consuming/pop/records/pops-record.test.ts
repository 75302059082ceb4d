import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { Checkpoint, firstRecordOf, POPS_PER_RECORD, popsIdOf } from '../model/checkpoint.ts'
import { fitsPopsRecord, PopsWriter, readPops } from './pops-record.ts'

const MESSAGES = { group: 'G', topic: 'T', queueId: 1, popTimeMs: 300, invisibleMs: 9 }

function addPop(writer: PopsWriter, { messages, ...range }): void {
  const opened = { checkpoint: new Checkpoint(messages, 0), ...range }
  assert.ok(fitsPopsRecord(opened))
  writer.addPop(opened)
}

test('the example of docs/reference/files.md has its bytes', () => {
  const writer = new PopsWriter()
  const messages = { ...MESSAGES, offsets: [7, 8] }
  addPop(writer, { messages, recordedTo: 7, fromOffset: 7, nextOffset: 9 })
  assert.equal(writer.take().toString('hex'), '01014701015402ac020903000101070002')
})

test('property: a record is read as it was written', async () => {
  const name = fc.constantFrom('G', 'T', '订单', 'x'.repeat(200))
  const gap = fc.constantFrom(0, 0, 0, 1, 70_000)
  const large = fc.constantFrom(0, 127, 128, 2 ** 31, 2 ** 32 + 1, 2 ** 52)
  const pop = fc
    .tuple(name, name, large, large, gap, fc.array(gap, { minLength: 1, maxLength: 32 }), gap)
    .map(([group, topic, popTimeMs, recordedTo, ahead, gaps, lastGap]) => {
      const fromOffset = recordedTo + ahead
      const offsets: number[] = []
      for (const one of gaps) offsets.push((offsets.at(-1) ?? fromOffset - 1) + 1 + one)
      const messages = { ...MESSAGES, group, topic, popTimeMs, offsets }
      return { messages, recordedTo, fromOffset, nextOffset: offsets.at(-1) + 1 + lastGap }
    })
  const mask = fc.constantFrom(0, 1, 2 ** 31, 2 ** 32 - 1)
  const mark = fc.tuple(large, mask, mask).map(([at, mask, timedOutMask]) => {
    return { id: popsIdOf(at, 3), mask, timedOutMask }
  })
  const writer = new PopsWriter()
  await fc.assert(
    fc.property(fc.array(pop), fc.array(mark, { minLength: 1 }), (pops, marks) => {
      for (const one of pops) addPop(writer, one)
      for (const one of marks) writer.addDone(one)
      const checkpoints = pops.map((one, index) => {
        const record = { ...one, id: popsIdOf(5, index), doneMask: 0 }
        return { kind: 'checkpoint', record, isInPops: true }
      })
      assert.deepEqual(readPops(writer.take(), 5), [...checkpoints, { kind: 'done', marks }])
    }),
  )
})

test('a full record has an id for each pop, and space for the longest names', () => {
  const writer = new PopsWriter()
  const range = { recordedTo: 0, fromOffset: 0, nextOffset: 1 }
  let count = 1
  for (; !writer.isFull; count++)
    addPop(writer, { messages: { ...MESSAGES, offsets: [0] }, ...range })
  addPop(writer, { messages: { ...MESSAGES, topic: '订'.repeat(1_023), offsets: [0] }, ...range })
  assert.equal(readPops(writer.take(), 0).length, count)
})

test('a malformed record is skipped as a whole', () => {
  const head = '01014702010103000000000001'
  assert.equal(readPops(Buffer.from(head, 'hex'), 0).length, 1)
  const tails = {
    'unknown item': '07',
    'truncated number': '0280',
    'truncated name': '010547',
    'unknown name': '03000100000001',
    'no message': '03000000000000',
    '33 messages': '03000000000021',
    'unsafe number': '02ffffffffffffff7f01',
    'mask of 33 bits': '05008080808010',
    'too many pops': '03000000000001'.repeat(POPS_PER_RECORD),
  }
  for (const [what, tail] of Object.entries(tails)) {
    assert.deepEqual(readPops(Buffer.from(head + tail, 'hex'), 0), [], what)
  }
})

test('an id is no record offset, fits a done record, and names its record', () => {
  for (const recordOffset of [0, 2 ** 32, 2 ** 38 - 1, 2 ** 38, 2 ** 45 + 3]) {
    const id = popsIdOf(recordOffset, POPS_PER_RECORD - 1)
    assert.match(String(id), /^[5-8]\d{14}$/)
    for (const later of [0, 1, 2 ** 30]) {
      assert.equal(firstRecordOf(id, recordOffset + later), recordOffset)
    }
  }
})
