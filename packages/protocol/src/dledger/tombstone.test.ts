import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeMessage } from '../message/decode.ts'
import { checkEntry, ENTRY_HEADER_BYTES, sealEntry, writeEntryHeader } from './entry.ts'
import { isTombstone, rebuildHeader, writeTombstone } from './tombstone.ts'

const PLACE = { physicalOffset: 2 ** 32 + ENTRY_HEADER_BYTES, storeTimestampMs: 1_000 }

test('a cleared entry gets its header back from the chain, and a tombstone that matches it', () => {
  for (const bodyBytes of [92, 93, 1_000, 100_000]) {
    const header = { position: 2 ** 32, index: 7, term: 3, bodyBytes }
    const previousChainCrc = 0xfedcba98
    const entry = Buffer.alloc(ENTRY_HEADER_BYTES + bodyBytes, 'original')
    const view = new DataView(entry.buffer, entry.byteOffset)
    writeEntryHeader(view, 0, header)
    const chainCrc = sealEntry(entry, view, 0, previousChainCrc)
    const original = Buffer.from(entry.subarray(0, ENTRY_HEADER_BYTES))
    assert.equal(isTombstone(entry, ENTRY_HEADER_BYTES, bodyBytes), false)
    rebuildHeader(entry.fill(0), header, { previousChainCrc, chainCrc, bodyCrc: 0 })
    assert.ok(writeTombstone(entry, PLACE))
    assert.deepEqual(entry.subarray(0, ENTRY_HEADER_BYTES), original)
    assert.equal(checkEntry(entry, view, 0, entry.length, { ...header, previousChainCrc }), 'ok')
    assert.equal(decodeMessage(entry, ENTRY_HEADER_BYTES).physicalOffset, PLACE.physicalOffset)
    assert.ok(isTombstone(entry, ENTRY_HEADER_BYTES, bodyBytes))
  }
})

test('an entry without space for a message gets no tombstone', () => {
  assert.equal(writeTombstone(Buffer.alloc(ENTRY_HEADER_BYTES + 91), PLACE), false)
})
