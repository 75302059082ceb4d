/**
 * The messages that the load tests write. The body holds the number of the run, a sequence number,
 * and bytes that follow from both, so that an audit can tell a lost message from a changed one.
 */

import type { RequestInit } from '@ringledger/network'
import { RequestCode } from '@ringledger/protocol'

const SEQUENCE_AT = 8
const HEAD_BYTES = 16

/** A number for one run, so that older messages of the topic can be told apart. */
export function newRun(): number {
  return Math.floor(Math.random() * Number.MAX_SAFE_INTEGER)
}

export function loadBody(run: number, sequence: number, sizeBytes: number): Buffer {
  // One byte more than the head, so that the pattern does not repeat at the bounds of sectors.
  const pattern = Buffer.alloc(HEAD_BYTES + 1, 0xa5)
  pattern.writeBigUInt64BE(BigInt(run), 0)
  pattern.writeBigUInt64BE(BigInt(sequence), SEQUENCE_AT)
  return Buffer.alloc(Math.max(sizeBytes, HEAD_BYTES), pattern)
}

/** Undefined if the message is from another run. */
export function sequenceOf(run: number, body: Buffer): number | undefined {
  if (body.length < HEAD_BYTES || body.readBigUInt64BE(0) !== BigInt(run)) return undefined
  return Number(body.readBigUInt64BE(SEQUENCE_AT))
}

export function sendRequest(
  topic: string,
  queueId: number,
  body: Buffer,
  properties = '',
): RequestInit {
  const ext = {
    a: 'load',
    b: topic,
    c: 'TBW102',
    d: '4',
    e: String(queueId),
    f: '0',
    g: String(Date.now()),
    h: '0',
    i: properties,
    j: '0',
    k: 'false',
    m: 'false',
  }
  return { code: RequestCode.SEND_MESSAGE_V2, ext, body }
}
