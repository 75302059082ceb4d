/** Small plain stores in Apache's layout for tests: only the files of the commit log. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  encodeMessage,
  fileNameOfOffset,
  messageParts,
  messageSize,
  PLAIN_LOG_BLANK_BYTES,
  writePlainLogBlank,
} from '@ringledger/protocol'

export const FAKE_FILE_BYTES = 4096

export interface PlainStoreShape {
  readonly messages: number
  /** Number of the first message whose body is different. */
  readonly differsFrom?: number
  /** Number of a file that is missing. */
  readonly withoutFile?: number
  readonly fileBytes?: number
}

/** Returns where each message begins. */
export function makePlainStore(root: string, shape: PlainStoreShape): number[] {
  const directory = join(root, 'commitlog')
  mkdirSync(directory, { recursive: true })
  const { messages, differsFrom = messages, withoutFile = -1, fileBytes = FAKE_FILE_BYTES } = shape
  const files: Buffer[] = []
  const offsets: number[] = []
  let at = fileBytes
  for (let number = 0; number < messages; number++) {
    const fill = number >= differsFrom ? 255 : number
    const bytes = message(number, Buffer.alloc(100 + ((number * 37) % 300), fill))
    if (at + bytes.length + PLAIN_LOG_BLANK_BYTES > fileBytes) {
      if (files.length > 0) writePlainLogBlank(files.at(-1)!, at, fileBytes - at)
      files.push(Buffer.alloc(fileBytes))
      at = 0
    }
    const position = (files.length - 1) * fileBytes + at
    bytes.writeBigInt64BE(BigInt(position), 28)
    bytes.copy(files.at(-1)!, at)
    offsets.push(position)
    at += bytes.length
  }
  for (const [number, bytes] of files.entries()) {
    if (number === withoutFile) continue
    writeFileSync(join(directory, fileNameOfOffset(number * fileBytes)), bytes)
  }
  return offsets
}

function message(number: number, body: Buffer): Buffer {
  const parts = messageParts({
    topic: 'T',
    queueId: 0,
    queueOffset: number,
    body,
    bornTimestampMs: 1_000_000 + number,
    storeTimestampMs: 1_000_000 + number,
    properties: `KEYS\u0001key-${number}`,
  })
  const bytes = Buffer.alloc(messageSize(parts))
  encodeMessage(bytes, 0, parts)
  return bytes
}
