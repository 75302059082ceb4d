/** Computes a digest of each of the last messages in a file. */
import { closeSync, openSync } from 'node:fs'
import { readFully } from '@ringledger/base'
import { msgTotalSize } from '@ringledger/protocol'
import type { FileReport, Mark } from './report.ts'

export interface TailRequest {
  readonly path: string
  readonly file: FileReport
}

/**
 * Starts at the message that reaches the last mark but one, so that there are at most two marks'
 * worth of messages. Returns none if any of them is corrupt.
 */
export function scanTail({ path, file }: TailRequest, digest: (bytes: Buffer) => string): Mark[] {
  const boundaries = file.marks.flatMap(({ messageAt }) => messageAt ?? [])
  const from = boundaries.at(-2) ?? file.offset
  if (file.damage.some(({ resumesAt }) => resumesAt !== undefined && resumesAt > from)) return []
  const bytes = Buffer.alloc(file.endOffset - from)
  const descriptor = openSync(path, 'r')
  try {
    readFully(descriptor, bytes, 0, bytes.length, from - file.offset, `read of ${path}`)
  } finally {
    closeSync(descriptor)
  }
  const tail: Mark[] = []
  for (let at = 0; at < bytes.length;) {
    const sizeBytes = msgTotalSize(bytes, at)
    tail.push({ offset: from + at, digest: digest(bytes.subarray(at, at + sizeBytes)) })
    at += sizeBytes
  }
  return tail
}
