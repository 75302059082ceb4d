import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { randomBetween, seededRandom } from '@ringledger/base'
import { RemotingListener } from '@ringledger/network'
import {
  decodeCommand,
  decodeMessage,
  encodeCommand,
  encodeMessage,
  messageParts,
  messageSize,
  RESPONSE_FLAG,
} from '@ringledger/protocol'
import { DLedgerStream, plainEndOf } from './dledger-stream.ts'
import { LogCopy } from './log-copy.ts'

const FILE_BYTES = 2_048
const HEADER_BYTES = 48
const FIRST = 3 * FILE_BYTES
const PROPERTIES = new Map([['KEYS', 'key']])

/** Entries as DLedger lays them out. Some are empty, as after an election. */
function entriesOf(seed: number): { pos: number; size: number; body: Buffer }[] {
  const random = seededRandom(seed)
  let pos = 0
  return Array.from({ length: 120 }, (_, index) => {
    const init = {
      topic: 'T',
      properties: PROPERTIES,
      body: `${index} `.repeat(randomBetween(random, 1, 60)),
    }
    const body = Buffer.alloc(random() < 0.05 ? 0 : messageSize(messageParts(init)))
    const size = HEADER_BYTES + body.length
    if ((pos % FILE_BYTES) + size + 8 > FILE_BYTES) pos += FILE_BYTES - (pos % FILE_BYTES)
    const parts = messageParts({ ...init, physicalOffset: pos + HEADER_BYTES })
    if (body.length > 0) encodeMessage(body, 0, parts)
    pos += size
    return { pos: pos - size, size, body }
  })
}

test('committed entries become a plain log with the same offsets, also across reconnects', async (context) => {
  for (let seed = 1; seed <= 4; seed++) {
    const entries = entriesOf(seed)
    const leader = new RemotingListener(
      {
        onFrame: (connection, buffer, start, end) => {
          const { opaque, body } = decodeCommand(buffer.subarray(start, end))
          const { beginIndex: index } = JSON.parse(String(body))
          const entry = entries[index]
          const found = entry &&
            entry.pos >= FIRST && [{ ...entry, index, body: entry.body.toString('base64') }]
          const result = Buffer.from(
            JSON.stringify(found ? { code: 200, entries: found } : { code: 410 }),
          )
          connection.outbox.write(
            encodeCommand({ code: 200, opaque, flag: RESPONSE_FLAG, body: result }),
          )
          return true
        },
      },
      { host: '127.0.0.1', port: 0 },
    )
    await leader.listen()
    const directory = mkdtempSync(join(tmpdir(), 'dledger-copy-'))
    const layout = {
      directory,
      fileBytes: FILE_BYTES,
      firstPosition: FIRST,
      raftFirstPosition: 2 ** 20,
    }
    const copy = new LogCopy(layout)
    context.after(async () => {
      copy.close()
      await leader.close()
      rmSync(directory, { recursive: true })
    })
    const copied: ReturnType<typeof decodeMessage>[] = []
    copy.onMessage = (bytes, at) => copied.push(decodeMessage(Buffer.from(bytes.subarray(at)), 0))
    const messages = entries.filter(({ pos, body }) => pos >= FIRST && body.length > 0).slice(0, -3)
    for (const { pos, size } of messages.filter(
      (_, at) => at % 9 === 0 || at === messages.length - 1,
    )) {
      const stream = new DLedgerStream({
        peer: { address: `127.0.0.1:${leader.port}`, group: 'g', id: 'n0' },
        ...{
          fileBytes: FILE_BYTES,
          fromPosition: copy.beginStream(FIRST),
          bytesPerSecond: () => 1e12,
        },
        onBytes: (position, bytes) => {
          copy.feed(position, bytes)
          if (copy.checkedPosition >= plainEndOf(pos + size, FILE_BYTES)) stream.close()
        },
      })
      stream.advanceTo(plainEndOf(pos + size, FILE_BYTES))
      assert.match((await stream.whenEnded).message, /was closed/)
      assert.equal(copy.endPosition, plainEndOf(pos + size, FILE_BYTES))
    }
    assert.equal(copied.length, messages.length)
    for (const [at, entry] of messages.entries()) {
      const { body, properties, physicalOffset } = copied[at] as (typeof copied)[number]
      assert.deepEqual([body, properties], [decodeMessage(entry.body, 0).body, PROPERTIES])
      const mayMove =
        entry.pos % FILE_BYTES === 0 || entries[entries.indexOf(entry) - 1]?.body.length === 0
      if (!mayMove) assert.equal(physicalOffset, entry.pos + HEADER_BYTES)
    }
  }
})
