/** Reading and writing the bytes of a message, from the client's frame to the response. */
import assert from 'node:assert/strict'
import {
  checkEntry,
  checkMessage,
  decodeCommand,
  decodeMessage,
  ENTRY_HEADER_BYTES,
  encodeMessage,
  frameHeaderBytes,
  messageSize,
  sealEntry,
  writeEntryHeader,
} from '@ringledger/protocol'
import type { MicroBench, Operation } from './micro-bench.ts'
import { PROPERTIES, sendFrame, storedParts, TOPIC } from './sample-send.ts'

const BODY_BYTES = 1024
const OPAQUE = 4711

function decodeFrame(): Operation {
  const frame = sendFrame(BODY_BYTES, OPAQUE)
  let opaque = 0
  return {
    name: 'decodeCommand of a send',
    batch: 32,
    bytes: frameHeaderBytes(frame, 0),
    run: (count) => {
      for (let index = 0; index < count; index++) opaque = decodeCommand(frame).opaque
    },
    check: () => {
      const command = decodeCommand(frame)
      assert.deepEqual([command.opaque, command.ext.b, command.ext.i], [OPAQUE, TOPIC, PROPERTIES])
      assert.equal(command.body.length, BODY_BYTES)
      assert.ok(opaque === 0 || opaque === OPAQUE)
    },
  }
}

function encode(bodyBytes: number): Operation {
  const parts = storedParts(bodyBytes)
  const sizeBytes = messageSize(parts)
  const target = Buffer.alloc(sizeBytes)
  return {
    name: `encodeMessage, body of ${bodyBytes} B`,
    batch: 128,
    bytes: sizeBytes,
    run: (count) => {
      for (let index = 0; index < count; index++) encodeMessage(target, 0, parts)
    },
    check: () => {
      target.fill(0)
      assert.equal(encodeMessage(target, 0, parts), sizeBytes)
      assert.equal(checkMessage(target, 0, sizeBytes, { verifyBodyCrc: true }), 'ok')
      assert.equal(decodeMessage(target, 0).topic, TOPIC)
    },
  }
}

/** An entry with a body of 1 KiB, which is sealed repeatedly with the same seed. */
function entry(): { seal: Operation; check: Operation } {
  const seed = 0x1234_5678
  const bytes = Buffer.alloc(ENTRY_HEADER_BYTES + BODY_BYTES, 0x62)
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const place = { index: 7, term: 3, position: 8192, bodyBytes: BODY_BYTES }
  const expected = { position: 8192, index: 7, previousChainCrc: seed }
  const sealAgain = (count: number): void => {
    for (let index = 0; index < count; index++) sealEntry(bytes, view, 0, seed)
  }
  const isSound = (): void => {
    assert.equal(checkEntry(bytes, view, 0, bytes.length, expected), 'ok')
    bytes[bytes.length - 1]! ^= 1
    assert.equal(checkEntry(bytes, view, 0, bytes.length, expected), 'bodyCrc')
    bytes[bytes.length - 1]! ^= 1
  }
  writeEntryHeader(view, 0, place)
  sealAgain(1)
  return {
    seal: {
      name: 'sealEntry, body of 1 KiB',
      batch: 128,
      bytes: bytes.length,
      run: sealAgain,
      check: () => {
        writeEntryHeader(view, 0, place)
        sealAgain(1)
        isSound()
      },
    },
    check: {
      name: 'checkEntry, body of 1 KiB',
      batch: 128,
      bytes: bytes.length,
      run: (count) => {
        for (let index = 0; index < count; index++) {
          checkEntry(bytes, view, 0, bytes.length, expected)
        }
      },
      check: isSound,
    },
  }
}

export const bench: MicroBench = {
  title: 'remoting headers, stored messages, log entries',
  open: () => {
    const { seal, check } = entry()
    const operations = [decodeFrame(), encode(128), encode(BODY_BYTES), seal, check]
    return { operations }
  },
}
