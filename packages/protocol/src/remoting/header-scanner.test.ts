import assert from 'node:assert/strict'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { decodeCommand } from './command.ts'
import { HeaderScanner } from './header-scanner.ts'

const FIELDS = ['producerGroup', 'commitLogOffset', 'flag'] as const
const EXT = '"extFields":{"producerGroup":"P","topic":"T","flag":"7","commitLogOffset":"4711"}'
const HEADERS = [
  `{"code":37,${EXT},"flag":2,"language":"JAVA","opaque":12,"serializeTypeCurrentRPC":"JSON","version":493}`,
  `{"code":37,"language":"GO","version":317,"opaque":0,"flag":2,"remark":"",${EXT}}`,
]

function frameOf(header: string): Buffer {
  const frame = Buffer.from(`12345678${header}`)
  frame.writeInt32BE(frame.length - 4, 0)
  frame.writeInt32BE(header.length, 4)
  return frame
}

test('the headers of Java and Go clients are scanned, and other requests are not', () => {
  const scanner = new HeaderScanner(37, FIELDS)
  for (const header of HEADERS) {
    const frame = frameOf(header)
    assert.ok(scanner.scan(frame, 0, frame.length))
    const found = [scanner.text('producerGroup'), scanner.number('commitLogOffset'), scanner.flag]
    assert.deepEqual(found, ['P', 4711, 2])
    assert.ok(!new HeaderScanner(3, FIELDS).scan(frame, 0, frame.length))
    assert.ok(!scanner.scan(Buffer.concat([frame, frame]), 0, frame.length + 1))
  }
})

test('whatever the scanner accepts means the same to the decoder', () => {
  const random = seededRandom(1)
  const scanner = new HeaderScanner(37, FIELDS)
  const letters = '"{},:\\ 0123456789-.eflag'
  let accepted = 0
  for (let round = 0; round < 10_000; round++) {
    const frame = frameOf(HEADERS[round % 2] as string)
    for (let count = randomBetween(random, 1, 2); count > 0; count--) {
      const letter = letters.charCodeAt(randomBetween(random, 0, letters.length - 1))
      frame[randomBetween(random, 8, frame.length - 1)] = random() < 0.9 ? letter : random() * 256
    }
    if (!scanner.scan(frame, 0, frame.length)) continue
    accepted += 1
    const { code, flag, opaque, ext } = decodeCommand(frame)
    assert.deepEqual([37, scanner.flag, scanner.opaque], [code, flag, opaque])
    for (const field of FIELDS) {
      assert.equal(scanner.text(field), ext[field])
      if (scanner.number(field) >= 0) assert.equal(String(scanner.number(field)), ext[field])
    }
  }
  assert.ok(accepted > 1_000, `${accepted}`)
})
